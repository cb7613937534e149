package queue

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

var writeCleanupFixture = flag.String("write-cleanup-fixture", "", "write the records of TestCleanup_OpensFixture to this new file")

const bookTwice = "start\nsubmit a deadline=2h\nsuspend a cleanup=first\nsuspend a.2 cleanup=second\n"

func TestCleanup_RunsLastFirstThroughTakeovers(t *testing.T) {
	for ending, want := range map[string]string{
		"suspend a.3 wait=w signal=s\ncancel a":              "cancelled TASK_KILLED",
		"suspend a.3 wait=w signal=s\npass for=2h":           "failed .*its deadline of 2h",
		"suspend a.3 children=c more=1\nfail a.4 error=full": "failed TASK_FAILED attempts=4 full\n",
		"cancel a": "cancelled TASK_KILLED",
	} {
		p := newPlayer(t)
		p.run(bookTwice + ending)
		for _, id := range []offer.TaskID{"a:second~cleanup", "a:first~cleanup"} {
			require.NotContains(t, p.run("takeover\ncancel a\ncancel_all"), "error")
			require.Equal(t, []offer.TaskID{id}, slices.Collect(maps.Keys(p.running)), ending)
			require.Equal(t, "runs its clean-ups", p.q.why(p.q.jobs["a"]))
			p.run("finish " + string(id))
		}
		require.Regexp(t, want, p.run("lookup a"))
		require.Contains(t, p.run("takeover\nretry a"), "its clean-ups have undone")
		require.Equal(t, "forget a: ok\n", p.run("forget a"))
	}
}

func TestCleanup_DoesNotFollowASuccess(t *testing.T) {
	p := newPlayer(t)
	require.Contains(t, p.run(bookTwice+"finish a.3\nlookup a"), "succeeded")
	require.Len(t, p.q.jobs, 1)
}

func TestCleanup_HasATimeLimit(t *testing.T) {
	p := newPlayer(t)
	p.run(bookTwice + "fail a.3 error=full\npass for=1h")
	require.Equal(t, "clean-ups of a failed: [second]\n", p.run("finish a:first~cleanup"))
	require.Contains(t, p.run("lookup a"), "full; clean-ups that did not succeed: second\n")
	require.Contains(t, p.run("retry a:second~cleanup"), "launch a:second~cleanup.2")
}

func TestRace_FirstWins(t *testing.T) {
	const child, signal, timeout = "finish a:c\n", "send a signal=s payload=1\n", "pass for=1m\n"
	for events, want := range map[string]string{child + signal: "w=c", signal + child: "w=1(", timeout + child + signal: "w=over"} {
		p := newPlayer(t)
		p.run("start\nsubmit a\nsuspend a children=c,d wait=w among=c signal=s for=1m\ntakeover")
		require.Contains(t, p.run(events), want)
		kept := strings.Contains(p.run("suspend a.2 wait=next signal=s"), "next=1(")
		require.Equal(t, want != "w=1(", kept, "only a signal that wins is consumed")
	}
	for events, want := range map[string]string{child + timeout + signal: "w=c", signal + timeout + child: "w=1("} {
		p := newPlayer(t)
		p.run("start\nsubmit a\nsuspend a children=c more=1\n" + events)
		require.Contains(t, p.run("suspend a.2 wait=w among=c signal=s"), want, "both came before the wait")
	}
}

// Every later release must go on with a job that runs its clean-ups, and with one in a race.
func TestCleanup_OpensFixture(t *testing.T) {
	p := newPlayer(t)
	if *writeCleanupFixture != "" {
		p.run(bookTwice + "fail a.3 error=full\nsuspend a:second~cleanup wait=nap for=1m\n" +
			"submit b\nsuspend b children=c wait=w among=c signal=s for=1m\nsuspend b:c wait=w signal=never")
		text, _ := json.MarshalIndent(p.store, "", " ")
		require.NoError(t, os.WriteFile(*writeCleanupFixture, append(text, '\n'), 0o644))
		p = newPlayer(t)
	}
	text, err := os.ReadFile("testdata/records/cleanups.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &p.store))
	require.Regexp(t, "launch b.2 .*w=over", p.run("start\npass for=1m"))
	require.Contains(t, p.run("finish a:second~cleanup.2\nfinish a:first~cleanup\nlookup a"), "failed TASK_FAILED attempts=3 full\n")
}
