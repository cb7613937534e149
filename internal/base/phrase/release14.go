package phrase

import (
	"strconv"
	"strings"
)

// Release 14 reads these phrases, and its nodes may send no other sign of the case.
const (
	// A server's error has one of these if the request may have been carried out. See package doubt.
	OutcomeUnknown fixed = "the outcome is unknown"
	CarriedOut     fixed = "carried out"
)

// Release 14 reads these in refusals.
const (
	StoreFull     fixed = "the store is full"
	NotRunningYet fixed = "it is not running yet"
	VolumesHeld   fixed = "another command" // that Marathon's begins with a capital
	SplitRequest  fixed = ": split it into smaller requests."
	TopLevel      fixed = "the top level "
	ListHas       fixed = "has " // so many apps or bytes
	ObjectDeleted fixed = "that object was deleted"

	WrongPrincipal fixed = "the connection is authenticated as"
)

// HasGeneration begins the refusal of a change that expects another generation. Release 14 reads it.
func HasGeneration(n int64) fixed { return fixed("has generation " + strconv.FormatInt(n, 10) + ",") }

// CorrectSpec is all that sets the problem of a failing deletion apart. Release 14 reads it.
const CorrectSpec fixed = "correct the spec in it, and run `meros apply FILE`"

// ParkedFor begins the Why of a call that is parked for an envelope.ParkCause. Release 14 reads it.
func ParkedFor[Cause ~string](cause Cause) fixed {
	switch cause {
	case "field":
		return "is parked until a build has all of its fields"
	case "input":
		return "is parked until a retry gives its failing step the new input"
	case "result":
		return "has already run, and is parked because its result cannot be stored"
	case "signal":
		return "is parked because a signal does not decode"
	case "unstable":
		return "is parked because the same build has taken another path"
	}
	return "is parked until another build can continue it"
}

// Release 14 reads these in a warning about a field of an app or a job.
const (
	Ignored      fixed = "ignored: it "
	UnknownInApp fixed = "is not a known field"
	UnknownInJob fixed = "is not a field of a job"
	didYouMean   fixed = "; did you mean "
)

// Suggesting adds to UnknownInApp or UnknownInJob the field that may have been meant, if there is one.
func (p fixed) Suggesting(meant string) string {
	if meant == "" {
		return p.String()
	}
	return string(p+didYouMean) + meant + "?"
}

// CutUnknown reads a warning that a field is ignored because of UnknownInApp or UnknownInJob.
func (p fixed) CutUnknown(warning string) (field, meant string, found bool) {
	field, hint, found := (": " + Ignored + p).Cut(warning)
	return field, strings.TrimSuffix(didYouMean.Replace(hint, ""), "?"), found
}

// Release 14 reads these in the status of a task.
const (
	KilledBy  fixed = "killed by "
	Reclaimed fixed = "the slave's machine is being reclaimed by its provider"
)

// Release 14 reads these in the status of a demand. Frameworks pass on only its sentence.
const (
	WaitsBecause      fixed = "waits because "
	NoSuitableSlave   fixed = "no suitable slave"
	SetAsideForOthers fixed = "set aside for other waiting work"
	BehindTasks       fixed = "it is behind tasks"
	UnmetConstraint   fixed = "which does not meet the constraint"
	ForeignRole       fixed = "is not among the framework's"
	UnknownResource   fixed = "no slave has the resource"
	OverQuotaLimit    fixed = "more than the quota limit"
	QuotaSetAside     fixed = "set aside for it"
	MaxDuration       fixed = ": MaxDuration "
)

const beforePlace, afterPlace = "is number ", " in the queue and "

// WithPlace begins the reason for a wait with the place in the queue. Release 14 reads it there.
func WithPlace(position int, reason string) string {
	return beforePlace + strconv.Itoa(position) + afterPlace + reason
}

// CutPlace undoes WithPlace. The position is zero if the message begins with no place.
func CutPlace(message string) (position int, reason string) {
	rest, hasPlace := strings.CutPrefix(message, beforePlace)
	number, reason, _ := strings.Cut(rest, afterPlace)
	position, err := strconv.Atoi(number)
	if !hasPlace || err != nil || reason == "" {
		return 0, message
	}
	return position, reason
}
