package chronoscore

import (
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
)

// An Event is something that happens to a Core.
type Event interface{ event() }

// The events.
type (
	// Loaded carries the stored state. Nothing is decided before it.
	Loaded struct {
		Jobs []Stored
		Runs []StoredRun
		// Deleted is the time of the last job deletion, in Unix milliseconds, or zero.
		Deleted int64
		// Framework is the ID under which tasks are launched. It is empty if tasks may end without
		// a trace on their slaves.
		Framework string
		// OnHold says that the cluster is on hold until a Resumed.
		OnHold bool
		// RestoredAt is when Chronos went on after the last restore, in Unix milliseconds, or zero.
		// Earlier targets may have run without a record.
		RestoredAt int64
	}
	// Put adds or replaces a job. Like every event with an ID, it is answered by an Answer.
	Put struct {
		ID   uint64
		Job  Job
		Sent time.Time // by its client
		// UnlessPaused refuses the request if by then it would enable a disabled definition.
		UnlessPaused bool
	}
	// SetDisabled changes only that field of a job, after all earlier Puts.
	SetDisabled struct {
		ID       uint64
		Name     string
		Disabled bool
		// EditSpec returns a copy of a Spec with the field changed. It must be pure.
		EditSpec func([]byte) []byte
		// IfSpec, unless it is nil, refuses the request if the job has another Spec by then.
		IfSpec []byte
	}
	// Delete removes a job.
	Delete struct {
		ID   uint64
		Name string
	}
	// RunNow runs a job beside its schedule.
	RunNow struct {
		ID              uint64
		Name, Arguments string
	}
	// Kill ends the runs of a job.
	Kill struct {
		ID   uint64
		Name string
	}
	// Succeed records a success without running the job.
	Succeed struct {
		ID   uint64
		Name string
	}
	// Report is the end of a run of an Async job. It may come before that of its command.
	Report struct {
		ID   uint64
		Task string
		Code int
	}
	// Progress adds to what a run has processed.
	Progress struct {
		ID       uint64
		Task     string
		Elements uint64
	}
	// Told carries the launcher's outcomes. It is answered by a Release.
	Told struct{ Outcomes []core.Outcome }
	// Prepared says that a task is about to be launched. It is answered at once, by a Start or a
	// Veto.
	Prepared struct{ Task string }
	// Untaken says that a Submit was refused.
	Untaken struct{ Task, Why string }
	// Explained says why a task has found no place; it comes after a Withdraw.
	Explained struct{ Task, Why string }
	// Committed ends a Commit.
	Committed struct {
		Result Result
		Why    string
		Full   bool // the store had no room for this commit
		// Tight says that the store has run out of room since it last took a definition.
		Tight bool
	}
	// Tick says that Deadline has passed.
	Tick struct{}
)

// Stored is a job in the store.
type Stored struct {
	Job   Job
	State State
}

// StoredRun is a run in the store.
type StoredRun struct {
	Job string
	Run Run
}

// A Result is how a commit ended.
type Result uint8

// The results.
const (
	Done    Result = iota
	Refused        // nothing was written
	Again          // the outcome is unknown: retry
	Deposed        // another instance leads
)

func (Loaded) event()      {}
func (Put) event()         {}
func (SetDisabled) event() {}
func (Delete) event()      {}
func (RunNow) event()      {}
func (Kill) event()        {}
func (Succeed) event()     {}
func (Report) event()      {}
func (Progress) event()    {}
func (Told) event()        {}
func (Prepared) event()    {}
func (Untaken) event()     {}
func (Explained) event()   {}
func (Committed) event()   {}
func (Tick) event()        {}

// An Effect is something that a Core wants done.
type Effect interface{ effect() }

// The effects.
type (
	// Commit writes all of it or nothing, and ends in a Committed. There is one at a time.
	Commit struct {
		Writes []Write
		// Reserve is above zero if a definition is added or grows. The writes must then be refused
		// unless the store also has room for this many jobs to keep running.
		Reserve int
	}
	// Submit asks for a place for a run.
	Submit struct {
		Task string
		Job  *Job
		Run  Run
	}
	// Withdraw takes back a Submit, if it has found no place yet. Explained may say why it has not.
	Withdraw struct{ Task string }
	// Adopt takes over a task that was launched before.
	Adopt struct {
		Task string
		Run  Run
	}
	// Stop kills a task.
	Stop struct{ Task string }
	// Release unblocks the launcher after Told.
	Release struct{}
	// Start answers Prepared: the task is launched as this run.
	Start struct{ Run Run }
	// Veto answers Prepared: the task must not start.
	Veto struct{ Why string }
	// Answer ends a request; a nil Refusal means success. Recalled means that it comes from memory
	// without a commit, so it is valid only if this core still leads.
	Answer struct {
		ID       uint64
		Refusal  *Refusal
		Recalled bool
	}
	// Notify sends a Notice.
	Notify struct {
		Job  *Job
		Kind Notice
		Text string
		View View
	}
)

// A Notice is a message to the owner of a job.
type Notice uint8

// The notices.
const (
	NoticeFailed   Notice = iota // all retries are used up
	NoticeDisabled               // the schedule is over, or it has failed too often
	NoticeDeleted
	NoticeSucceeded // a run has; only with Job.NotifyOnSuccess
	NoticeMissed    // a target, for lack of room or of Chronos
)

func (Commit) effect()   {}
func (Submit) effect()   {}
func (Withdraw) effect() {}
func (Adopt) effect()    {}
func (Stop) effect()     {}
func (Release) effect()  {}
func (Start) effect()    {}
func (Veto) effect()     {}
func (Answer) effect()   {}
func (Notify) effect()   {}

// A Write is one record of a Commit. Exactly one of Spec, State, Run, Row, Deleted and Gone is set.
type Write struct {
	Job   string
	Spec  []byte
	State *State
	Run   *Run
	Row   *Row
	Slot  int // of Row
	Gone  Gone
	Due   int64 // of a run that is gone
	// Deleted is as in Loaded. Job is empty.
	Deleted int64
}

// Gone is what a Write removes.
type Gone uint8

// What is removed.
const (
	Nothing Gone = iota
	GoneJob      // with its state
	GoneRun      // Due says which
	GoneRow      // Slot says which
)

// A Code is the kind of a Refusal.
type Code uint8

// The codes.
const (
	Invalid     Code = iota + 1 // the request is invalid
	Unknown                     // the job or task does not exist
	Conflict                    // the current state does not allow it
	Unavailable                 // try again later
	TooMany                     // a limit is reached
	Doubtful                    // the outcome is unknown
	StoreFull                   // a repeat helps only once something is deleted
)

// A Refusal says why a request was not done. Field names what is wrong, as the interface calls it.
type Refusal struct {
	Code           Code
	Field, Message string
}
