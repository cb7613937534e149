package chronoscore

import (
	"fmt"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// willRetry reports whether a failure of this attempt would be retried.
func (c *Core) willRetry(r *run) bool {
	j := r.job
	return !r.Killed && j.enabled() && !j.def.AtMostOnce && r.Failures < j.def.Retries && (r.generation == j.generation || j.wants(r))
}

// finishAttempt records the end of an attempt that may have started, and retries or ends the run.
func (c *Core) finishAttempt(r *run, v Verdict, why string, exit *int) {
	j := r.job
	c.recordAttempt(r, v, why, exit)
	if (v == Failure || v == Lost) && c.willRetry(r) {
		r.Failures++
		if v == Lost {
			c.requeue(r, c.ms+retryDelay)
		} else {
			c.requeue(r, c.ms+c.cfg.RetryAfter.Milliseconds())
		}
		return
	}
	c.dropRun(r)
	if j.removed || v == Lost && r.Killed { // a requested kill is not a failure
		return
	}
	switch v {
	case Success:
		c.recordSuccess(j)
		if j.def.NotifyOnSuccess {
			c.notify(j, NoticeSucceeded, "task "+r.task()+" has succeeded")
		}
	case Failure, Lost:
		c.recordFailure(j, r.Attempt+1, why)
	}
}

// requeue has a run wait for its next attempt.
func (c *Core) requeue(r *run, notBefore int64) {
	r.Attempt++
	r.Stage, r.Token, r.Started, r.Placed, r.why, r.Elements, r.Reported = Waiting, 0, 0, core.Placed{}, "", 0, nil
	r.NotBefore = notBefore
	c.markRunDirty(r)
}

// requeueUnstarted makes a run that certainly did not start wait again. Unless it was withdrawn, it
// backs off.
func (c *Core) requeueUnstarted(r *run, why string) {
	delete(c.runs, r.task())
	r.NotBefore = 0
	if !r.withdrawn {
		r.NotBefore = c.ms + retryDelay<<min(r.tries, maxBackoffShift)
		r.tries++
	}
	r.Stage, r.withdrawn, r.unsure, r.Token, r.Placed = Waiting, false, false, 0, core.Placed{}
	r.Attempt++
	if why != "" {
		r.why = why
	}
	c.markRunDirty(r)
	c.touch(r.job)
}

// neverLaunched reports whether an earlier leader certainly died between storing a launch and
// sending it.
//
// A master reports a bare TASK_GONE if neither it nor the connected slave knows the task. A slave
// forgets a task only when its end is acknowledged. Chronos acknowledges after storing the end, and
// then the run no longer exists. A master acknowledges only after the task's lease has expired;
// half of the lease allows for clock skew. An end that a slave reported carries its cause.
func (c *Core) neverLaunched(r *run, st *offer.Status) bool {
	age := c.ms - r.Placed.Launched.UnixMilli()
	return r.unsure && r.Reported == nil && r.Elements == 0 && st.State == offer.Gone && st.Reason == offer.ReasonReconciliation && st.UUID.IsZero() &&
		st.Message == "" && age >= 0 && age < r.Lease.Milliseconds()/2
}

func (c *Core) recordSuccess(j *job) {
	j.state.Successes++
	j.state.ErrorsSince = 0
	j.state.Alarm = false
	c.failures.remove(j.def.Name)
	j.state.LastSuccess = c.ms
	c.markDirty(j)
	c.releaseChildren(j)
}

func (c *Core) recordFailure(j *job, attempts int, why string) {
	j.state.Errors++
	j.state.ErrorsSince++
	j.state.LastError = c.ms
	j.state.Alarm = false
	c.failures.set(j.def, why, delays{})
	c.markDirty(j)
	text := fmt.Sprintf("after %d attempts: %s", attempts, why)
	c.notify(j, NoticeFailed, text)
	if n := c.cfg.DisableAfter; n > 0 && int(j.state.ErrorsSince) >= n && j.enabled() {
		j.state.Off = true
		j.generation++ // so that waiting runs are checked again
		c.withdrawAll(j)
		c.notify(j, NoticeDisabled, fmt.Sprintf("it has failed %d times in a row", j.state.ErrorsSince))
	}
	if j.def.SoftError {
		c.releaseChildren(j)
	}
}
