package slavecore

import (
	"cmp"

	"github.com/meros-project/meros/offer"
)

func (c *Core) started(ev Started) {
	ct := c.containers[ev.Container]
	if ct == nil {
		return
	}
	where := offer.Container{ID: ev.Container, PID: ev.PID, Sandbox: ev.Sandbox}
	if ct.exec != nil {
		c.executorStarted(ct.exec, where)
		return
	}
	t := ct.task
	if t.phase != phaseStarting {
		return
	}
	t.phase, t.place = phaseRunning, where
	t.where = &t.place
	if t.state == offer.Staging || t.state == offer.Starting {
		c.update(t, c.report(t, offer.Running, offer.ReasonNone, ""), nil)
	}
	c.reportOutdated(t)
	if t.kill != nil && !t.state.Terminal() {
		c.signalTask(t)
	}
	c.beginChecks(t)
	c.armWarning(t)
}

// notStartedCode is reported for an executor that could not be started, as a shell would. Zero would
// read as a success.
const notStartedCode = 127

func (c *Core) startFailed(ev StartFailed) {
	ct := c.containers[ev.Container]
	if ct == nil {
		return
	}
	reason := ev.Reason
	if reason == offer.ReasonNone {
		reason = offer.ReasonContainerLaunchFailed
	}
	if ct.exec != nil {
		c.executorExited(ct.exec, Exited{Container: ev.Container, Exit: offer.Exit{Code: notStartedCode}, Reason: reason, Message: ev.Error})
		return
	}
	t := ct.task
	if t.phase != phaseStarting && t.phase != phaseRunning {
		return
	}
	delete(c.containers, ev.Container)
	state, text := offer.Failed, ev.Error
	switch lost := c.lostToSlave(reason); {
	case lost && t.firstStart && t.phase == phaseStarting:
		state = offer.Dropped
	case lost, reason == offer.ReasonLeaseExpired:
		state = offer.Gone
	case reason == offer.ReasonContainerPreempted:
		state = offer.Killed
	}
	if t.kill != nil {
		state = c.killedState(t)
		reason = t.kill.reason
		if reason == offer.ReasonNone {
			reason = offer.ReasonTaskKilledDuringLaunch
		}
	}
	c.update(t, c.report(t, state, reason, text), nil)
}

// exited turns a container's end into its task's terminal status. Only a process that was seen to
// exit with status 0 is FINISHED (T9).
func (c *Core) exited(ev Exited) {
	ct := c.containers[ev.Container]
	if ct == nil {
		return
	}
	if ct.exec != nil {
		c.executorExited(ct.exec, ev)
		return
	}
	t := ct.task
	if t.phase != phaseStarting && t.phase != phaseRunning {
		return
	}
	delete(c.containers, ev.Container)
	c.dropLapsedKill(t)
	if ev.Reason == offer.ReasonDiskFailed && t.kill != nil { // the kill explains its end
		ev.Reason, ev.Message = offer.ReasonNone, ""
	}
	neverBegan := ev.Unstarted && t.lease != nil && t.state == offer.Staging
	var st *report
	switch {
	case neverBegan && t.kill == nil:
		st = c.report(t, offer.Dropped, offer.ReasonLeaseExpired, "the slave restarted before it had started the task")
	case ev.Known && ev.Exit.Success() && ev.Reason == offer.ReasonNone && !t.stoppedBySignal(&ev):
		st = c.report(t, offer.Finished, offer.ReasonNone, ev.Message)
	case ev.Reason == offer.ReasonLeaseExpired, c.lostToSlave(ev.Reason):
		st = c.report(t, offer.Gone, ev.Reason, ev.Message)
	case ev.Reason == offer.ReasonContainerPreempted: // by the kernel
		st = c.report(t, offer.Killed, ev.Reason, ev.Message)
	case ev.Reason != offer.ReasonNone:
		st = c.report(t, offer.Failed, ev.Reason, ev.Message)
		st.Limitation = ev.Limitation
	case t.kill != nil:
		st = c.report(t, c.killedState(t), t.kill.reason, cmp.Or(t.kill.text, ev.Message))
		st.Limitation = ev.Limitation // one that the task has survived
	case ev.Yielded:
		st = c.report(t, offer.Killed, offer.ReasonNone, ev.Message)
	case ev.Known:
		st = c.report(t, offer.Failed, offer.ReasonNone, cmp.Or(ev.Message, ev.Exit.String()))
	default: // the supervisor was lost, as when the node's container restarts: not the task's failure
		st = c.report(t, offer.Gone, offer.ReasonExecutorTerminated, cmp.Or(ev.Message, "it ended while it was not supervised; its exit status is not known"))
	}
	st.Data = ev.Result
	if ev.Known {
		st.exit = ev.Exit
		st.Exit = &st.exit
	}
	c.updateWithUsage(t, st, nil, ev.Usage)
}
