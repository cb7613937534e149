package cronjudge

import (
	"math"
	"slices"
	"time"
)

// Never is the end of what was not seen to end.
const Never = time.Duration(math.MaxInt64)

// A History is what was recorded of a cron and its cluster. All times count from its beginning.
type History struct {
	Masters, Slaves, Instances []string      // the nodes; an instance is a process of the cron
	Until                      time.Duration // the record ends then

	Ops    []Op
	Runs   []Run
	Missed []Missed
	Told   bool // the cron's own history was asked for, and is in Rows
	Rows   []Row
	Strays []Stray
	Faults []Fault
	Logs   []Line
	Vacant []Vacancy
	Paces  []Pace
}

// An OpKind is what a client asked for.
type OpKind string

// The kinds of operations.
const (
	Put    OpKind = "put" // makes a job, or replaces it
	Delete OpKind = "delete"
	Get    OpKind = "get"
	Kill   OpKind = "kill" // ends what runs of a job, and what would be tried again
)

// An Op is what one client asked of one job, and the answer.
type Op struct {
	Kind         OpKind
	Job          string
	Call, Return time.Duration // Return is Never if no answer came: it may have been done, or not, or be done yet
	Value        string        // names what was put, or was got; empty for a job that is not there
	Schedule     Schedule      // of a Put
	Refused      bool          // it was answered that nothing has changed
}

// A Schedule is when a job is due, and what its runs may do.
type Schedule struct {
	From    time.Duration // of the first target
	Every   time.Duration
	Count   int           // of targets
	Epsilon time.Duration // a run may begin so long after its target

	Concurrent bool     // its runs may overlap
	Once       bool     // a target never runs twice, even if that means not at all
	CatchUp    bool     // what was missed runs later
	Patient    bool     // it has no epsilon of its own: one run at a time waits for room beyond Epsilon
	Parents    []string // it runs after these instead of by the clock
}

func (s *Schedule) equal(o *Schedule) bool {
	return s.From == o.From && s.Every == o.Every && s.Count == o.Count && s.Epsilon == o.Epsilon && s.Concurrent == o.Concurrent && s.Once == o.Once &&
		s.CatchUp == o.CatchUp && s.Patient == o.Patient && slices.Equal(s.Parents, o.Parents)
}

// has reports whether a time is one of the targets.
func (s *Schedule) has(target time.Duration) bool {
	d := target - s.From
	return s.Count > 0 && d >= 0 && (d == 0 || s.Every > 0 && d%s.Every == 0 && int64(d/s.Every) < int64(s.Count))
}

// over reports whether all targets were over by some moment. A job that is written then runs once, at once.
func (s *Schedule) over(at time.Duration) bool {
	return s.Count > 0 && at >= s.From+time.Duration(s.Count-1)*s.Every+s.Epsilon
}

// A Run is a process that has run, as its machine knows it.
type Run struct {
	Job          string
	Target       time.Duration // what it was started for, by its own word
	Attempt      int           // counts from 0
	Token        uint64
	Slave        string
	Began, Ended time.Duration // Ended is Never if nobody has seen it end
	Exit         int           // negative if it was killed, or nobody knows
}

// A Stray is a launch that the cron was told had ended, or could not be reached, before it had begun.
type Stray struct {
	At      time.Duration // when it was told
	Job     string
	Target  time.Duration
	Attempt int
}

// A Missed is the cron's record of a target that it did not run.
type Missed struct {
	Job    string
	Target time.Duration
	Why    string

	// Only Patient jobs need these.
	At    time.Duration // when it was recorded
	Alarm bool          // the job's alarm was raised then
}

// An Outcome is how a run ended, as the cron tells it.
type Outcome string

// The outcomes.
const (
	Exited Outcome = "exited" // with Row.Exit; negative if it was killed
	Lost   Outcome = "lost"   // nobody knows how it ended, or whether it began
	Open   Outcome = "open"   // it is under way
)

// A Row is one run in the history that the cron shows.
type Row struct {
	Job     string
	Target  time.Duration
	Attempt int
	Outcome Outcome
	Exit    int
}

// A FaultKind is what is broken.
type FaultKind string

// The kinds of faults.
const (
	Parted FaultKind = "parted" // Nodes and all others do not hear each other
	Down   FaultKind = "down"   // Nodes are dead or stand still
	Shaky  FaultKind = "shaky"  // nobody can be relied on
	// Restored is the time from the loss of the cluster until the cron may go on from a backup.
	Restored FaultKind = "restored"
)

// A Fault is a time in which something is broken.
type Fault struct {
	Kind     FaultKind
	From, To time.Duration
	Nodes    []string
	// Spared says of a partition that the leading master stayed with a quorum and with the leading
	// instance. No failover is needed, so the cron gets no time to notice it (Limits.Notice).
	Spared bool
}

// A Vacancy is a time in which no instance led, because the one that did was killed while another one stood by.
type Vacancy struct {
	From, To time.Duration // To is Never if nobody was seen to lead again
	After    string        // the instance that was killed
}

// A Pace is when a program that nobody but a plain timer has started began, on the machine on which everything ran: what is slow there is slow for the cron.
type Pace struct{ Due, Began time.Duration }

// A Line is one of a node's log.
type Line struct {
	At   time.Duration
	Node string
	Text string
}
