package phrase

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These messages are as released builds have stored or sent them.
func TestPhrases_MatchReleasedMessages(t *testing.T) {
	for p, message := range map[fixed]string{
		UnconfirmedKill:       "its slave does not answer; the task may still run, and is killed when the slave returns",
		DependencyFailed:      `not started because of a dependency: "a" has succeeded`,
		Parked:                "parked: the input has changed",
		FailedDescendant("a"): `task: call "a:pay" of charge: card declined`,
		ForDemand:             `for demand "a#1" of "f-1" in role *`,
		OutcomeUnknown:        "the master lost leadership; the outcome is unknown",
		CarriedOut:            "The request may have been carried out.",
		WrongPrincipal:        `principal "bob": the connection is authenticated as "eve"`,
		StoreFull:             "store: the store is full",
		NotRunningYet:         `signal job "a": it is not running yet`,
		VolumesHeld:           "another command holds its volumes; if it was killed, its hold ends within 30s",
		UnknownResource:       `no slave has the resource "cpu"`,
		OverQuotaLimit:        "is more than the quota limit of role eng",
		QuotaSetAside:         "freed quota is set aside for it",
		SplitRequest:          "The request creates 4097 apps at once, must be at most 4096: split it into smaller requests.",
		TopLevel:              "the top level has more than 10 entries",
		ObjectDeleted:         `does not have the UID "u": that object was deleted`,
		ListHas:               "has 10001 apps, must have at most 10000",
		HasGeneration(0):      `script "a": has generation 0, not 2`,
		CorrectSpec:           "save the output as FILE, correct the spec in it, and run `meros apply FILE`.",
		ParkedFor("field"):    "is parked until a build has all of its fields: details",
		ParkedFor("input"):    "is parked until a retry gives its failing step the new input: details",
		ParkedFor("result"):   "has already run, and is parked because its result cannot be stored: details",
		ParkedFor("signal"):   "is parked because a signal does not decode: details",
		ParkedFor("unstable"): "is parked because the same build has taken another path: details",
		KilledBy:              "killed by an operator",
		Reclaimed:             "the slave's machine is being reclaimed by its provider",
		WaitsBecause:          "waits because the cluster is on hold",
		NoSuitableSlave:       "no suitable slave has cpus:2 available",
		SetAsideForOthers:     "the free resources are set aside for other waiting work",
	} {
		assert.True(t, p.In(message), "%q is not in %q", p, message)
	}
}

func TestWithoutStderr_HidesAllThatFollows(t *testing.T) {
	const stored = "its executor did not subscribe in time; stderr: secret; stderr: more; no socket"
	assert.Equal(t, "its executor did not subscribe in time", WithoutStderr(stored))
}

func TestCutUnknown_ReadsReleasedWarnings(t *testing.T) {
	field, meant, found := UnknownInApp.CutUnknown("/0/a: b: ignored: it is not a known field; did you mean cpus?")
	assert.Equal(t, []any{"/0/a: b", "cpus", true}, []any{field, meant, found})

	field, meant, found = UnknownInJob.CutUnknown("colour: ignored: it is not a field of a job")
	assert.Equal(t, []any{"colour", "", true}, []any{field, meant, found})

	_, _, found = UnknownInJob.CutUnknown("errorCount: ignored: it is counted from the job's runs, and cannot be set")
	assert.False(t, found)
}
