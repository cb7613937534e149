package chronoscore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// checkWaitingRuns enforces the deadlines of runs that wait to start or to report, and rechecks
// those of an earlier definition.
func (c *Core) checkWaitingRuns(j *job) {
	if j.frozen {
		return
	}
	for _, r := range slices.Clone(j.runs) {
		switch {
		case r.Stage == Reporting && j.removed:
			c.finishAttempt(r, Success, "", nil) // its report no longer matters
		case r.Stage == Reporting:
			if c.reportDeadline(r) <= c.ms {
				if j.def.MaxCompletion == 0 { // a retry would hold up the next target again
					r.Failures = max(r.Failures, j.def.Retries)
				}
				c.finishAttempt(r, Failure, "it did not report its result in time", nil)
			}
		case r.Stage != Waiting && r.Stage != Submitted, r.unrecorded && r.generation == j.generation:
			continue
		case r.Stage == Submitted:
			if at := c.expiry(j, r); at != 0 && at <= c.ms {
				c.withdraw(r)
			}
		case (r.generation != j.generation || j.removed) && !c.recheckWaitingRun(j, r):
		default:
			if at := c.expiry(j, r); at != 0 && at <= c.ms {
				c.expire(j, r)
			}
		}
	}
}

// maxReportWait bounds the wait for the report of a job without a MaxCompletion.
const maxReportWait = 24 * time.Hour

// reportDeadline returns when an async run whose command has ended fails for lack of a report.
func (c *Core) reportDeadline(r *run) int64 {
	def := r.job.def
	if def.MaxCompletion > 0 {
		return r.Started + def.MaxCompletion.Milliseconds()
	}
	if r.reportBy == 0 {
		r.reportBy = c.ms + maxReportWait.Milliseconds()
		if def.Schedule != nil && !def.Concurrent {
			var delay int64 // a run that starts late has as long to report as a punctual one
			if r.lackedRoom() {
				delay = r.Placed.Launched.UnixMilli() - r.Due
			}
			// After a restart the next target may be overdue, but still able to start.
			if next := def.Schedule.nextAfter(max(r.Due, c.ms-delay-def.Epsilon.Milliseconds())); next != 0 {
				r.reportBy = min(r.reportBy, next+delay)
			}
		}
	}
	return r.reportBy
}

const reasonJobChanged = "the job was changed before it could start"

// recheckWaitingRun keeps, drops or records as missed a waiting run of an earlier definition. It
// reports whether the run stays.
func (c *Core) recheckWaitingRun(j *job, r *run) bool {
	switch {
	case j.removed:
		c.dropRun(r)
	case j.wants(r):
		r.generation = j.generation
		return true
	case r.Failures > 0:
		c.dropRun(r)
		c.recordFailure(j, r.Attempt, "the job was changed before it could be tried again")
	case r.Preempted: // it has its row
		c.dropRun(r)
	case r.Cause == ByClock && j.state.Off:
		c.recordMiss(j, r, "the job was disabled before it could start")
	case r.Cause == ByClock:
		c.recordMiss(j, r, reasonJobChanged)
	default:
		c.dropRun(r)
	}
	return false
}

// wants reports whether the current definition would also have created r. A job that is submitted
// again unchanged therefore keeps its runs. A target that stands for a manual run suits any schedule.
func (j *job) wants(r *run) bool {
	switch r.Cause {
	case ByHand: // a pause lets it start, but not be retried
		return r.Failures == 0 || j.enabled()
	case ByParents:
		return j.enabled() && len(j.def.Parents) > 0
	}
	if r.Requested {
		return j.enabled() && j.def.Schedule != nil
	}
	return j.enabled() && j.def.Schedule.has(r.Due)
}

// submitRuns hands the runs that may start to the launcher. Unless the job is Concurrent, a run waits
// until the previous one has ended.
func (c *Core) submitRuns(j *job) {
	if j.frozen || j.removed {
		return
	}
	busy := false
	for _, r := range j.runs {
		busy = busy || r.Stage > Waiting
	}
	for _, r := range j.runs {
		if r.Stage != Waiting || r.NotBefore > c.ms || busy && !j.def.Concurrent {
			continue
		}
		if r.owed() && !r.Queued && j.waitingForRoom() != nil { // targets must not pile up in the queue
			continue
		}

		busy = true
		r.Queued = r.owed()
		r.Stage, r.withdrawn, r.generation, r.Lease = Submitted, false, j.generation, 0
		r.Async = j.def.Async
		if !j.def.Concurrent {
			r.Lease = j.def.Lease
		}
		c.runs[r.task()] = r
		c.effect(Submit{r.task(), j.def, r.Run})
	}
}

// withdraw takes back a run that has not started.
func (c *Core) withdraw(r *run) {
	if !r.withdrawn && r.Stage == Submitted { // later it has a place, and is stopped by a Veto
		c.effect(Withdraw{r.task()})
	}
	r.withdrawn = true
}

// withdrawAll withdraws a job's submitted runs, so that none starts before it is checked again.
func (c *Core) withdrawAll(j *job) {
	for _, r := range j.runs {
		if r.Stage == Submitted || r.Stage == Launching {
			c.withdraw(r)
		}
	}
	c.touch(j)
}

// handleOutcomes applies the launcher's outcomes.
func (c *Core) handleOutcomes(outcomes []core.Outcome) {
	for i := range outcomes {
		o := &outcomes[i]
		r := c.runs[string(o.Task)]
		if r == nil {
			if o.Kind == core.Stranger && (o.Status.State == offer.Running || o.Status.State == offer.Starting || o.Status.State == offer.Staging) {
				c.effect(Stop{string(o.Task)}) // an unknown task
			}
			continue
		}
		c.touch(r.job)
		r.unreachable = o.Status.State == offer.Unreachable
		switch {
		case o.Kind == core.Launching:
			if !r.withdrawn { // a withdrawn run is vetoed later
				c.handlePlacement(r, o.Placed)
			}
		case o.Kind == core.Ended || o.Status.State.Terminal():
			if o.Kind == core.Stranger {
				c.effect(Stop{string(o.Task)}) // it may be adopted meanwhile
			}
			c.handleEnd(r, o)
		case o.Status.State == offer.Unreachable && c.givesUpUnreachable(r):
			if r.Async && r.Reported != nil && !r.Killed && !r.job.removed { // its own report is the best evidence
				c.finishWithReport(r, *r.Reported)
			} else {
				c.finishAttempt(r, Lost, "its slave does not answer", nil)
			}
			c.afterCommit(Stop{string(o.Task)})
		case o.Status.State == offer.Running:
			c.handleRunning(r, &o.Status)
		}
	}
}

// handlePlacement gives an attempt its fencing token and stores its placement. The first attempt
// also advances the schedule.
func (c *Core) handlePlacement(r *run, at core.Placed) {
	j := r.job
	j.state.Token = max(j.state.Token+1, uint64(c.ms))
	j.state.Used = max(j.state.Used, r.Due)
	r.Stage, r.Token, r.Placed, r.Framework = Launching, j.state.Token, at, c.framework
	if r.unrecorded {
		c.recordTarget(j, r)
	}
	j.state.Done = nil
	c.markRunDirty(r)
}

// handlePrepared starts or vetoes a task whose placement has been committed.
func (c *Core) handlePrepared(task string) {
	r := c.runs[task]
	if r == nil {
		c.effect(Veto{"there is no such run"})
		return
	}
	at := c.expiry(r.job, r)
	switch {
	case r.withdrawn || r.Stage != Launching:
		c.effect(Veto{"the run was withdrawn"})
	case at != 0 && at <= c.ms:
		r.withdrawn = true
		c.effect(Veto{"resources for it were found too late"})
	default:
		r.Stage = Launched
		c.effect(Start{r.Run})
	}
}

// handleRunning records that a task has started. The run covers the parents' successes up to its
// start. Later ones stay in State.Done, although they may have been reported first.
func (c *Core) handleRunning(r *run, st *offer.Status) {
	if r.Stage != Launched && r.Stage != Launching {
		return
	}
	j := r.job
	r.Stage = Running
	if st.UUID.IsZero() { // from a master, which does not know the start time
		r.Started = r.Placed.Launched.UnixMilli()
		return
	}

	r.Started = c.statusTime(st)
	c.markRunDirty(r) // the slave does not repeat the time for the next leader
	j.state.Done = slices.DeleteFunc(slices.Clone(j.state.Done), func(name string) bool {
		p := c.jobs[name]
		return p == nil || p.state.LastSuccess <= r.Started && (!p.def.SoftError || p.state.LastError <= r.Started)
	})
}

// statusTime returns the time of a status, or now if it has none.
func (c *Core) statusTime(st *offer.Status) int64 {
	if st.Time.IsZero() {
		return c.ms
	}
	return st.Time.UnixMilli()
}

// handleEnd handles an attempt's terminal status.
func (c *Core) handleEnd(r *run, o *core.Outcome) {
	st := &o.Status
	why := cmp.Or(st.Message, o.Why)
	var exit *int
	if st.Exit != nil {
		code := st.Exit.Code
		if st.Exit.Signal != 0 {
			code = 128 + st.Exit.Signal
		}
		exit = &code
		if why == "" && code != 0 {
			why = st.Exit.String()
		}
	}
	if r.Stage < Launched || r.Stage == Launched && (st.State == offer.Dropped || st.State == offer.Error || c.neverLaunched(r, st)) {
		switch {
		case r.Killed:
			c.finishAttempt(r, Killed, "it was killed before it had started", nil)
		case st.State == offer.Error && r.Cause != ByClock && !r.withdrawn:
			c.finishAttempt(r, Failure, why, nil)
		default:
			if r.withdrawn {
				why = ""
			}
			c.requeueUnstarted(r, why)
		}
		return
	}
	if r.Started == 0 && (st.State == offer.Finished || st.State == offer.Failed) {
		r.Started = r.Placed.Launched.UnixMilli()
	}
	r.ended = max(c.statusTime(st), r.Started) // it may have ended while nobody led
	v := verdictOf(r, st)
	switch waits := r.Async && !r.Killed && !r.job.removed; {
	case waits && r.Reported != nil && (v == Success || v == Lost): // its own report is the best evidence
		c.finishWithReport(r, *r.Reported)
	case launchercore.Preempted(*st) && !r.Killed && r.job.wants(r) && !r.job.removed && !r.job.def.AtMostOnce:
		c.recordAttempt(r, Killed, why, exit)
		r.Preempted = true
		c.requeue(r, 0)
	case waits && v == Success:
		r.Stage, r.reportBy = Reporting, 0
		r.ended = 0 // it ends with its report
		c.markRunDirty(r)
	case v == Success:
		// A success from during an outage must not end the alarm for that outage's miss.
		keepsAlarm := r.job.state.Alarm && r.job.alarmed && c.statusTime(st) < c.began
		c.finishAttempt(r, v, "", exit)
		r.job.state.Alarm = keepsAlarm
	case v == Lost && st.Message == "":
		c.finishAttempt(r, v, st.State.String(), exit)
	default:
		c.finishAttempt(r, v, why, exit)
	}
}

// verdictOf judges an attempt that may have started.
func verdictOf(r *run, st *offer.Status) Verdict {
	switch end := taskend.Of(st); {
	case end == taskend.Succeeded:
		return Success
	case end == taskend.Failed:
		return Failure
	case end == taskend.Killed, r.Killed && st.State == offer.Killed:
		return Killed
	}
	return Lost
}

// recordAttempt writes the history row of an attempt that has ended.
func (c *Core) recordAttempt(r *run, v Verdict, why string, exit *int) {
	if !r.job.removed {
		c.addRow(r.job, Row{Target: r.Due, Attempt: r.Attempt, Token: r.Token, Verdict: v, Reason: why, Task: r.task(), Slave: r.Placed.Hostname, Start: r.Started,
			End: cmp.Or(r.ended, c.ms), Exit: exit, Elements: r.Elements})
	}
	r.ended = 0
	delete(c.runs, r.task())
	c.touch(r.job)
}

// addUnscheduledRun creates a manual or dependent run.
func (c *Core) addUnscheduledRun(j *job, cause Cause, arguments string) *run {
	r := &run{Run: Run{Due: c.unusedDue(j, j.next), Cause: cause, Arguments: arguments}, job: j, generation: j.generation}
	j.state.Used = r.Due
	j.runs = append(j.runs, r)
	c.markRunDirty(r)
	c.touch(j)
	return r
}

// unusedDue returns a time, at or after now, that makes a unique task ID for the job.
func (c *Core) unusedDue(j *job, next int64) int64 {
	due := max(c.ms, j.state.Used+1)
	if due == next {
		due++
	}
	return due
}

// dropRun removes a run and queues the deletion of its record.
func (c *Core) dropRun(r *run) {
	j := r.job
	j.runs = slices.DeleteFunc(j.runs, func(x *run) bool { return x == r })
	if len(j.runs) == 0 {
		j.runs = nil
	}
	if r.stored {
		j.pending().deletedRuns = append(j.pending().deletedRuns, r.Due)
		c.markDirty(j)
	}
	c.touch(j)
}

func (c *Core) notify(j *job, kind Notice, text string) {
	c.afterCommit(Notify{Job: j.def, Kind: kind, Text: text, View: c.view(j)})
}

// givesUpUnreachable reports whether a run on an unreachable slave counts as lost, since its end may
// never be reported. A run that may have started and will not be retried is left alone, because nothing
// waits for it. After a failover a running one may be Launched.
func (c *Core) givesUpUnreachable(r *run) bool {
	if r.Lease != 0 {
		return false
	}
	if r.job.removed {
		return true
	}
	return r.job.def.Concurrent && (r.Stage < Launched || c.willRetry(r))
}
