package phrase

import "strconv"

// Stored messages have these phrases, so they are a part of the stored formats.
const (
	// Stderr precedes the output of an executor that failed to start. Histories, jobs and problems keep
	// that message, and hide what follows from callers who may not read the task's output.
	Stderr fixed = "; stderr: "

	// UnconfirmedKill marks a killed attempt that a new leader must kill again. The record's reason
	// cannot say that, because it may have to say why the job was killed.
	UnconfirmedKill fixed = "its slave does not answer; the task may still run, and is killed when the slave returns"

	// DependencyFailed begins the message of a job that was dropped because of another.
	DependencyFailed fixed = "not started because of a dependency: "
	// Parked begins the error of an attempt that has parked its call.
	Parked fixed = "parked: "
	// ForDemand begins the reason for which a pool has added a machine.
	ForDemand fixed = "for demand "
	// FailedCall begins the error of a call, which histories keep. The quoted ID follows.
	FailedCall fixed = "task: call "
)

// FailedDescendant begins the error of each descendant of a call, since its ID extends the call's.
func FailedDescendant(id string) fixed {
	quoted := strconv.Quote(id)
	return FailedCall + fixed(quoted[:len(quoted)-1]) + ":"
}

// WithoutStderr returns a status message for a caller who may not read the task's output.
func WithoutStderr(message string) string {
	rest, _, _ := Stderr.Cut(message)
	return rest
}
