package chronoscore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// dependentOverrun is how long a run with parents may wait for the previous run without a problem.
const dependentOverrun = time.Hour

// overrun returns the active run of a job whose runs may not overlap, and the time from which it
// makes a later run late. The time is zero if it holds up nothing.
func (j *job) overrun() (*run, int64) {
	i := slices.IndexFunc(j.runs, func(r *run) bool { return r.Stage >= Launching })
	if i < 0 || j.def.Concurrent || !j.enabled() {
		return nil, 0
	}
	active := j.runs[i]
	if s := j.def.Schedule; s != nil {
		if next := s.nextAfter(max(active.Due, active.Placed.Launched.UnixMilli())); next != 0 {
			return active, next + j.def.Epsilon.Milliseconds()
		}
	}
	for _, r := range j.runs {
		if r.Cause == ByParents && r.Stage == Waiting {
			return active, r.Due + dependentOverrun.Milliseconds()
		}
	}
	return nil, 0
}

// stall returns why a job starts no runs although they are due, or the zero Problem.
func (c *Core) stall(j *job) offer.Problem {
	if r, from := j.overrun(); from != 0 && from <= c.ms && !c.hold.active {
		return offer.Problem{Code: "job-overrun", Severity: offer.SeverityWarning, Kind: "job", Subject: j.def.Name,
			Message: fmt.Sprintf("starts no runs, because that of %s has not ended", Time(r.Due).Format(time.RFC3339)),
			Advice:  r.overrunAdvice()}
	}
	if !j.enabled() || j.def.Schedule == nil || j.state.Last-c.ms <= clockTolerance {
		return offer.Problem{}
	}
	next := cmp.Or(j.revisit, j.next)
	if next <= j.def.Schedule.nextAfter(c.ms) {
		return offer.Problem{}
	}
	return offer.Problem{Code: "job-ahead-of-clock", Severity: offer.SeverityWarning, Kind: "job", Subject: j.def.Name,
		Message: fmt.Sprintf("starts no runs before %s: the clock was set back, and the earlier ones have run", Time(next).Format(time.RFC3339)),
		Advice:  "Correct the clock of Chronos' host. If it is right, run the job by hand meanwhile."}
}

// overrunAdvice names the job and not its task, because the master refuses to kill a task whose slave
// is silent.
func (r *run) overrunAdvice() string {
	if !r.unreachable {
		return "If the run hangs, give the job a maxCompletionTime, and run: meros kill job:" + r.job.def.Name
	}
	advice := "Its slave is unreachable"
	if r.Lease > 0 {
		advice += fmt.Sprintf(", so the job waits for the run's lease of %v to end", r.Lease)
	}
	return advice + ". Only if the machine is off for good, run: meros gone " + string(r.Placed.Slave)
}
