package chronoscore

import (
	"fmt"
	"strings"
)

// findJob returns a job, or refuses request id and returns nil.
func (c *Core) findJob(id uint64, name string) *job {
	j := c.jobs[name]
	if j == nil || j.removed {
		c.refuse(id, unknown(name))
		return nil
	}
	return j
}

const maxArguments = 4096 // bytes

func (c *Core) runNow(ev RunNow) {
	if len(ev.Arguments) > maxArguments {
		c.refuse(ev.ID, &Refusal{Invalid, "arguments", fmt.Sprintf("%.80q: must have at most %d bytes", ev.Arguments, maxArguments)})
		return
	}
	j := c.findJob(ev.ID, ev.Name)
	if j == nil {
		return
	}
	if r := c.lateRun(j); r != nil && strings.TrimSpace(ev.Arguments) == "" {
		c.takeOver(r)
		c.afterCommit(Answer{ID: ev.ID})
		return
	}

	waiting := 0
	for _, r := range j.runs {
		if r.Cause == ByHand && r.Stage < Launching {
			waiting++
		}
	}
	if waiting >= c.cfg.MaxQueued {
		c.refuse(ev.ID, &Refusal{TooMany, "name", fmt.Sprintf("%q: %d manual runs are already waiting, the most that is allowed", ev.Name, waiting)})
		return
	}
	c.addUnscheduledRun(j, ByHand, ev.Arguments)
	c.afterCommit(Answer{ID: ev.ID})
}

// kill ends a job's active runs, its pending retries, and a target that may wait for hours. The
// schedule continues.
func (c *Core) kill(ev Kill) {
	j := c.findJob(ev.ID, ev.Name)
	if j == nil {
		return
	}
	for _, r := range append([]*run(nil), j.runs...) {
		switch {
		case r.Stage == Reporting:
			c.finishAttempt(r, Killed, "it was killed before it reported its result", nil)
		case r.Stage == Launching:
			r.Killed = true
			c.withdraw(r)
			c.markRunDirty(r)
		case r.Stage > Launching:
			r.Killed = true
			c.markRunDirty(r)
			c.afterCommit(Stop{r.task()})
		case r.attempted():
			c.withdraw(r)
			delete(c.runs, r.task()) // if it has found a place, that is vetoed
			c.dropRun(r)
		case r.waitsForRoom():
			c.withdraw(r)
			delete(c.runs, r.task())
			c.recordMiss(j, r, "it was killed while it waited for room")
		}
	}
	c.afterCommit(Answer{ID: ev.ID})
}

func (c *Core) succeed(ev Succeed) {
	if j := c.findJob(ev.ID, ev.Name); j != nil {
		c.recordSuccess(j)
		c.afterCommit(Answer{ID: ev.ID})
	}
}

// findRun returns the run of a task, or refuses request id and returns nil.
func (c *Core) findRun(id uint64, name string) *run {
	r := c.runs[name]
	if r == nil {
		c.refuse(id, &Refusal{Unknown, "task", fmt.Sprintf("%.120q: there is no such task, or it has ended", name)})
	}
	return r
}

func (c *Core) progress(ev Progress) {
	r := c.findRun(ev.ID, ev.Task)
	switch {
	case r == nil:
	case r.Stage < Launched:
		c.refuse(ev.ID, notStarted(ev.Task))
	default:
		r.Elements += ev.Elements
		c.markRunDirty(r)
		c.afterCommit(Answer{ID: ev.ID})
	}
}

// report handles an async job's result. If the command is still running, the result is kept until
// it ends.
func (c *Core) report(ev Report) {
	r := c.findRun(ev.ID, ev.Task)
	switch {
	case r == nil:
		return
	case !r.Async:
		c.refuse(ev.ID, &Refusal{Conflict, "task", fmt.Sprintf("%.120q: its job is not async, so it ends with its command", ev.Task)})
		return
	case r.Stage < Launched:
		c.refuse(ev.ID, notStarted(ev.Task))
		return
	case r.Stage == Reporting:
		c.finishWithReport(r, ev.Code)
	default:
		r.Reported = &ev.Code
		c.markRunDirty(r)
	}
	c.afterCommit(Answer{ID: ev.ID})
}

func notStarted(task string) *Refusal {
	return &Refusal{Conflict, "task", fmt.Sprintf("%.120q: it has not started", task)}
}

// finishWithReport ends a run with the status that it reported.
func (c *Core) finishWithReport(r *run, code int) {
	if code == 0 {
		c.finishAttempt(r, Success, "", &code)
	} else {
		c.finishAttempt(r, Failure, fmt.Sprintf("it has reported status %d", code), &code)
	}
}
