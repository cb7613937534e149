package chronoscore

import (
	"time"

	"github.com/meros-project/meros/framework/internal/unserved"
	"github.com/meros-project/meros/framework/launcher/core"
)

// A CatchUp says what becomes of targets that could not start within epsilon.
type CatchUp uint8

// The ways to catch up.
const (
	CatchNone CatchUp = iota // they are missed
	CatchLast                // the last one runs when it can, those before it are missed
	CatchAll                 // all run, one after the other
)

// A Job is a definition, as far as it matters for when and how often it runs.
type Job struct {
	Name string
	// Spec is what runs, which the Core does not interpret. It belongs to the Core from then on.
	Spec []byte
	// Role stands for the job's owner when failures are reported; empty for the default role.
	Role string
	// Schedule is nil for jobs with Parents.
	Schedule *Schedule
	Parents  []string // in order, none twice
	// Epsilon is how late a target may start.
	Epsilon time.Duration
	// Lease is that of its tasks; zero: none.
	Lease time.Duration
	// MaxCompletion bounds how long after its start an Async run may report. If it is zero, the
	// wait ends after a day, or when the job is due again unless it is Concurrent.
	MaxCompletion time.Duration
	Retries       int32
	CatchUp       CatchUp
	Disabled      bool
	SoftError     bool // its dependents run also when it has failed
	Concurrent    bool // runs may overlap
	AtMostOnce    bool // no second attempt of what may have started
	Async         bool // the end of the command is not the end of the run; Reported is
	// NotifyOnSuccess asks for NoticeSucceeded.
	NotifyOnSuccess bool
	// Patient lets one target at a time wait for room beyond Epsilon, and lets the latest target of an
	// outage run. It needs CatchNone.
	Patient bool
}

// A State is a job's stored progress. Times are in Unix milliseconds, zero for never.
type State struct {
	Index       int64    `json:"i,omitempty"` // of the next target, of intervals
	Last        int64    `json:"l,omitempty"` // the last target that was decided
	Used        int64    `json:"u,omitempty"` // the latest time in the id of a task
	Token       uint64   `json:"t,omitempty"` // of the last start
	Rows        uint64   `json:"h,omitempty"` // of history, ever written
	First       uint64   `json:"f,omitempty"` // those before were removed to make room
	Missed      uint64   `json:"m,omitempty"` // targets
	LastSuccess int64    `json:"ls,omitempty"`
	LastError   int64    `json:"le,omitempty"`
	Successes   uint32   `json:"s,omitempty"`
	Errors      uint32   `json:"e,omitempty"`
	ErrorsSince uint32   `json:"es,omitempty"` // since the last success
	Off         bool     `json:"o,omitempty"`  // disabled by itself: its schedule is over, or it has failed too often
	Done        []string `json:"d,omitempty"`  // parents that have succeeded since the last run began
	// Unserved has the times that the schedule has passed without a run.
	Unserved unserved.Spans `json:"us,omitempty"`
	// Alarm is true from a miss for lack of room or of Chronos until a run succeeds or fails.
	Alarm bool `json:"a,omitempty"`
	// MissNotice is when the owners were last notified of such a miss.
	MissNotice int64 `json:"mn,omitempty"`
}

func (s *State) zero() bool {
	return len(s.Done) == 0 && s.Index == 0 && s.Last == 0 && s.Used == 0 && s.Token == 0 && s.Rows == 0 && s.Missed == 0 && !s.Off &&
		s.LastSuccess == 0 && s.LastError == 0 && s.Successes == 0 && s.Errors == 0 && s.ErrorsSince == 0
}

// A Cause is why a run exists.
type Cause uint8

// The causes.
const (
	ByClock Cause = iota
	ByParents
	ByHand
)

// A Stage is how far a run has come.
type Stage uint8

// The stages.
const (
	Waiting   Stage = iota // for its time, or for another run to end
	Submitted              // for a place in the cluster
	Launching              // it is placed, and the placement is being stored
	Launched               // it may have started
	Running                // it has started
	Reporting              // its command has ended, and its report is waited for
)

// A Run is the stored record of a run.
type Run struct {
	Due       int64       `json:"due"`
	Attempt   int         `json:"attempt,omitempty"`
	Failures  int32       `json:"failures,omitempty"` // attempts that may have started
	Cause     Cause       `json:"cause,omitempty"`
	Stage     Stage       `json:"stage,omitempty"`
	Token     uint64      `json:"token,omitempty"`
	NotBefore int64       `json:"notBefore,omitempty"`
	Started   int64       `json:"started,omitempty"`
	Killed    bool        `json:"killed,omitempty"` // on request
	Arguments string      `json:"arguments,omitempty"`
	Framework string      `json:"framework,omitempty"` // that has launched it
	Reported  *int        `json:"reported,omitempty"`  // by an Async job's run, whose command has not ended
	Elements  uint64      `json:"elements,omitempty"`  // that it has processed, as it says itself
	Placed    core.Placed `json:"placed,omitzero"`
	// Lease is that of the task, which may be another one than the job's is now.
	Lease time.Duration `json:"lease,omitempty"`
	Async bool          `json:"async,omitempty"` // as the job was when it was submitted
	// Preempted says that an earlier attempt was ended to make room for other work. That is no
	// failure.
	Preempted bool `json:"preempted,omitempty"`
	// Queued says that a target was submitted in time. It is false for retries.
	Queued bool `json:"queued,omitempty"`
	// Requested says that a late target stands for a manual run too. It waits for room without a limit.
	Requested bool `json:"requested,omitempty"`
}

// attempted reports whether an earlier attempt may have started.
func (r *Run) attempted() bool { return r.Failures > 0 || r.Preempted }

// A Verdict is how an attempt ended.
type Verdict string

// The verdicts.
const (
	Success Verdict = "SUCCESS"
	Failure Verdict = "FAILURE"
	Killed  Verdict = "KILLED"
	Lost    Verdict = "LOST"   // its slave is gone, and it may have run wholly, partly or not at all
	Missed  Verdict = "MISSED" // it has surely never started
)

// A Row is one line of a job's history.
type Row struct {
	Number  uint64  `json:"n"` // counted from 0 for each job
	Target  int64   `json:"target"`
	Attempt int     `json:"attempt,omitempty"`
	Token   uint64  `json:"token,omitempty"`
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason,omitempty"`
	Task    string  `json:"task,omitempty"`
	Slave   string  `json:"slave,omitempty"`
	Start   int64   `json:"start,omitempty"`
	End     int64   `json:"end,omitempty"`
	Exit    *int    `json:"exit,omitempty"`
	// Elements is how many elements the run has processed, by its own report.
	Elements uint64 `json:"elements,omitempty"`
}
