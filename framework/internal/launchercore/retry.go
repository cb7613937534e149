package launchercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// maxTime bounds every time that can be configured.
const maxTime = 365 * 24 * time.Hour

func validateRetry(r *core.Retry, path string) error {
	switch {
	case r.Failures < core.Forever:
		return invalidField(path+".Failures", r.Failures, "must be a number of failures, or -1 for all")
	case r.Losses < core.Never:
		return invalidField(path+".Losses", r.Losses, "must be a number of losses, 0 for all, or -1 for none")
	case r.First < 0 || r.First > maxTime:
		return invalidField(path+".First", r.First, "must be from 0 to a year")
	case r.Max < 0 || r.Max > maxTime:
		return invalidField(path+".Max", r.Max, "must be from 0 to a year")
	case r.Factor != 0 && !(r.Factor >= 1 && r.Factor <= 100):
		return invalidField(path+".Factor", r.Factor, "must be from 1 to 100, or 0 for the default")
	case r.Max != 0 && r.Max < r.First:
		return invalidField(path+".Max", r.Max, "must not be below First")
	}
	return validateMemory(r, path)
}

func retryWithDefaults(r core.Retry) core.Retry {
	r.First = cmp.Or(r.First, core.DefaultRetryFirst)
	r.Max = cmp.Or(r.Max, max(core.DefaultRetryMax, r.First))
	r.Factor = cmp.Or(r.Factor, core.DefaultRetryFactor)
	return r
}

func validateUnreachable(u *core.Unreachable, path string) error {
	if u.Replace < core.Wait || u.Replace > maxTime {
		return invalidField(path+".Replace", u.Replace, "must be from 0 to a year, or -1 to wait for ever")
	}
	return nil
}

// Preempted reports whether a status says that the task was ended to make room for other work.
func Preempted(st offer.Status) bool { return taskend.Of(&st) == taskend.Preempted }

// maxRefusals is how often a call is retried on slaves that lack its function before that counts as
// a failure. That bridges a deploy, and then reports a function that no slave has.
const maxRefusals = 5

// decideRetry decides whether and when a unit is tried again, and counts the end of its attempt as
// a failure, a loss or neither.
func (c *Core) decideRetry(u *unit) (again bool, until time.Time, why string) {
	r, m := &u.retry, u.cause
	end := taskend.Succeeded
	if m != nil {
		end = taskend.Of(m.status)
		if lostToUnfitSlave(m.status) && (m.keepsFillingDisks() || !u.excuseOn(m.at.Slave)) {
			end = taskend.Failed
		}
	}
	u.keepCheckpoint()
	switch report := m.report(); {
	case u.killed:
		return false, until, "it was killed on request"
	case u.requeued > 0 && u.requeued == u.attempt:
		return true, until, "it was requeued"
	case report == nil:
	case report.Fault != "" && u.group: // no queue parks a group, so the fault is a failure
	case report.Kind == envelope.Postponed:
		return true, c.now.Add(min(report.After, maxTime)), "it asked to run again later"
	case report.Kind == envelope.Suspended && u.gated && !u.group:
		return true, until, "it waits for its children"
	case report.Kind == envelope.Suspended:
		return c.decideSleep(u, report)
	case report.Permanent:
		u.failures++
		return false, until, "its error is permanent"
	}
	switch {
	case end == taskend.Invalid:
		return false, until, "invalid tasks are not retried"
	case end == taskend.Lost, end.Displaced(), end == taskend.Killed: // the job is still wanted if another killed its task
		return c.decideRetryAfterLoss(u, end)
	case end == taskend.Succeeded && !r.Finished:
		c.recordSuccess(u)
		return false, until, ""
	case end == taskend.Succeeded:
	case m.status.Reason == offer.ReasonFunctionUnknown:
		firstThere := c.recordFailure(m, nil)
		if r.Losses == core.Never && (u.group || !c.cfg.RetryUnstarted) {
			break
		}
		const lacks = "its slave lacks the function"
		if firstThere {
			return true, c.backoffUntil(u), lacks
		}
		u.history.refusals++
		if u.history.refusals <= maxRefusals {
			return true, c.extendBackoff(u), lacks
		}
	case m.undecodable():
		if again, until := c.tryAnotherBuild(m); again && (r.Losses != core.Never || c.cfg.RetryUnstarted) {
			return true, until, "its slave's program cannot decode its input"
		}
	case m.sharedCrash():
		c.markCrashSuspect(u)
		if r.Losses != core.Never {
			return true, c.backoffUntil(u), "its worker crashed, perhaps because of another call"
		}
	case u.ranOutOfMemory() && c.growMemory(u):
		return true, c.backoffUntil(u), "it ran out of memory, and gets more"
	default:
		if m.workerDied(offer.ReasonMaxCompletionTimeReached) { // it has ignored its timeout
			c.markCrashSuspect(u)
		}
		c.recordSlaveFailure(m)
		if final := r.Failures != core.Forever && u.failures >= r.Failures; final {
			c.recordFinalFailure(u)
		}
	}
	u.failures++
	until = c.backOffAfterFailure(u)
	if r.Failures != core.Forever && u.failures > r.Failures {
		return false, time.Time{}, fmt.Sprintf("it ended for the %s time", ordinal(u.failures))
	}
	return true, until, ""
}

func (c *Core) decideRetryAfterLoss(u *unit, end taskend.Kind) (again bool, until time.Time, why string) {
	r, st := &u.retry, u.cause.status
	ran := !slices.ContainsFunc(u.members, func(m *member) bool { return !m.ran })
	unstarted := c.cfg.RetryUnstarted && !slices.ContainsFunc(u.members, func(m *member) bool { return !c.unstarted(m) })
	if taskend.SupervisorLost(st) || lostToUnfitSlave(st) {
		c.recordSlaveFailure(u.cause)
	}
	switch {
	case r.Losses != core.Never && end == taskend.Preempted:
		return true, c.backoffUntil(u), "it was preempted"
	case r.Losses != core.Never && end == taskend.Drained && ran:
		return true, c.backoffUntil(u), "its slave was drained"
	case unstarted && (launchExpired(st) || st.Reason == offer.ReasonReconciliation):
		return true, c.backoffUntil(u), "it was never started"
	case unstarted && r.Losses == core.Never, r.Losses != core.Never && end == taskend.Drained:
		return true, c.extendBackoff(u), "its slave did not start it"
	}
	u.losses++
	if r.Losses == core.Never || r.Losses > 0 && u.losses > r.Losses {
		return false, until, fmt.Sprintf("it was lost for the %s time", ordinal(u.losses))
	}
	if ran && !taskend.SupervisorLost(st) && !lostToUnfitSlave(st) || launchExpired(st) { // a task may be what kills its supervisor
		return true, c.backoffUntil(u), ""
	}
	return true, c.extendBackoff(u), ""
}

// maxUnfitSlaves is how many slaves may take the blame for one task, which may be what breaks them.
const maxUnfitSlaves = 3

// maxFullDiskLosses ends tasks that fill a disk together, so that no one sandbox explains it. With few
// slaves they would never reach maxUnfitSlaves, and would keep those unfit for ever.
const maxFullDiskLosses = 10

// keepsFillingDisks reports whether an attempt ran until the disk was full, after too many losses.
func (m *member) keepsFillingDisks() bool {
	return m.ran && m.status.Reason == offer.ReasonDiskFailed && m.unit.losses >= maxFullDiskLosses &&
		!isResident(m.task) && len(m.task.Task.Resources.Volumes()) == 0
}

// lostToUnfitSlave reports a failure that the slave's self-check explains.
func lostToUnfitSlave(st *offer.Status) bool {
	return (st.State == offer.Dropped || st.State == offer.Gone || st.State == offer.Lost) &&
		(st.Reason == offer.ReasonDiskFailed || st.Reason == offer.ReasonContainerLaunchFailed)
}

// excuseOn records a loss to an unfit slave, and reports whether it is within maxUnfitSlaves.
func (u *unit) excuseOn(slave offer.SlaveID) bool {
	if u.unfitSlaves == nil {
		u.unfitSlaves = new([maxUnfitSlaves]offer.SlaveID)
	}
	i := slices.IndexFunc(u.unfitSlaves[:], func(id offer.SlaveID) bool { return id == slave || id == "" })
	if i >= 0 {
		u.unfitSlaves[i] = slave
	}
	return i >= 0
}

// launchExpired reports a loss that says nothing about the task or its slave: the offer or the
// launch expired.
func launchExpired(st *offer.Status) bool {
	switch st.Reason {
	case offer.ReasonInvalidOffers, offer.ReasonOfferTimeout, offer.ReasonMasterDisconnected:
		return st.State == offer.Dropped || st.State == offer.Lost
	case offer.ReasonSlaveDisconnected:
		return st.State == offer.Dropped
	}
	return false
}

// unstarted reports whether an attempt that has ended certainly never ran.
//
// A master says TASK_GONE, and no more, of a task that its registered slave does not have. A slave
// keeps a task until its end is acknowledged, so if no end was, the launch never arrived. The
// exception is a task whose lease is over, which the master acknowledges; half of the lease leaves
// room for clocks that differ. An attempt without a launch time was adopted, or stored by a release
// whose snapshots are not recognized when they are restored.
func (c *Core) unstarted(m *member) bool {
	st, lease := m.status, m.task.Task.Lease
	switch {
	case m.ran:
		return false
	case st.State == offer.Dropped: // without checkpoints, a restarted slave says so of tasks that it ran
		return c.endsKept || st.Reason != offer.ReasonSlaveRestarted
	case m.unit.unsure || m.at.Launched.IsZero():
		return false
	}
	return c.endsKept && st.State == offer.Gone && st.Reason == offer.ReasonReconciliation && st.UUID.IsZero() && st.Message == "" &&
		(lease == 0 || c.now.Sub(m.at.Launched).Abs() < lease/2)
}
