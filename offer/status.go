package offer

import (
	"time"

	"github.com/meros-project/meros/offer/resource"
)

// Source says who made a status.
type Source uint8

// The sources. The numbers are Mesos'.
const (
	SourceMaster   Source = 0
	SourceSlave    Source = 1
	SourceExecutor Source = 2
)

// String returns Mesos' name.
func (s Source) String() string {
	switch s {
	case SourceMaster:
		return "SOURCE_MASTER"
	case SourceSlave:
		return "SOURCE_SLAVE"
	case SourceExecutor:
		return "SOURCE_EXECUTOR"
	}
	return "SOURCE(" + itoa(int(s)) + ")"
}

// A Status is one report about a task. A status with a UUID comes from a slave, and is delivered in
// order for its task and repeated until it is acknowledged. One without comes from the master, and
// is sent once.
type Status struct {
	TaskID          TaskID
	SlaveID         SlaveID
	ExecutorID      ExecutorID
	State           State
	Source          Source
	Reason          Reason
	Message         string    // for people
	Data            []byte    // the executor's own
	Time            time.Time // when Source made it, by its own clock
	UUID            UUID
	Healthy         *bool              // the result of Task.Health, nil before the first; false in a terminal status if that killed the task
	UnreachableTime time.Time          // with Unreachable: since when
	Exit            *Exit              // with a terminal state of a process: how it ended
	Container       *Container         // once the slave has one
	Limitation      resource.Resources // what was exceeded, with a limitation reason
	Check           *CheckResult       // the latest result of Task.Check; nil if the task has none
	Labels          []resource.Label   // from a custom executor; they share the size limit of Message and Data

	// Outdated is set for a running task with Endless whose slave was restarted with another build of
	// the program, if the task or its executor is a Function. The task still runs the earlier code.
	Outdated bool `json:",omitzero"`
}

// Fate sorts the status into one of five states, by what a scheduler may conclude about the work:
//
//   - [Running]: it is starting, running or being killed.
//   - [Finished]: it succeeded.
//   - [Failed]: it failed or was killed, and may have done part of its work.
//   - [Dropped]: it never started, so even work that must run at most once can be launched again.
//   - [Unknown]: it may have run, and may have succeeded. Unless st.State is Terminal, it may still be
//     running, and a later status may tell.
//
// A framework without PartitionAware is not told Dropped from Unknown, and its Lost tasks may be running.
func (st Status) Fate() State {
	switch st.State {
	case Staging, Starting, Running, Killing:
		return Running
	case Finished:
		return Finished
	case Failed, Killed:
		return Failed
	case Dropped, Error:
		if st.Reason != ReasonDuplicateID { // otherwise an earlier launch with this ID has started
			return Dropped
		}
	}
	return Unknown
}

// An Exit is how a process ended: by itself with Code, or by Signal if that is not zero.
type Exit struct {
	Code   int
	Signal int
}

// Success reports an exit by itself with status 0.
func (e Exit) Success() bool { return e.Code == 0 && e.Signal == 0 }

// String describes the exit, as in "exited with status 3" or "ended by signal 9".
func (e Exit) String() string {
	if e.Signal != 0 {
		return "ended by signal " + itoa(e.Signal)
	}
	return "exited with status " + itoa(e.Code)
}

// A Container says where a task runs on its slave.
type Container struct {
	ID      string
	PID     int
	Sandbox string // path on the slave
}
