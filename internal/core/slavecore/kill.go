package slavecore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// sigkillInterval is the time after which a SIGKILL without effect is repeated.
const sigkillInterval = 10 * time.Second

// killing is a kill in progress: the stop signal first, then SIGKILL at the time at.
type killing struct {
	at        time.Time
	grace     time.Duration // as recorded
	reason    offer.Reason
	text      string
	signalled bool // the stop signal was requested
	timer     timer

	replayed bool // begun by an earlier run of the slave
	// limitOnly means that nothing but the time limit wants the task ended.
	limitOnly bool
	// lapsed means that the task had exited before its time limit. The journal still has the kill.
	lapsed bool

	signalAt time.Time // the end of the stop delay
	delayed  bool      // timer runs until signalAt
}

// grace returns the grace period of policy, or of the task if policy is nil, capped by a drain.
func (c *Core) grace(t *task, policy *offer.KillPolicy) time.Duration {
	if policy == nil {
		policy = &t.info.Kill
	}
	return min(policy.Duration(), c.maxGrace())
}

// maxGrace returns the time that a drain or a node's stop allows for a kill, with its stop delay.
func (c *Core) maxGrace() time.Duration {
	most := time.Duration(never)
	if c.draining != nil && c.draining.MaxGrace >= 0 {
		most = c.draining.MaxGrace
	}
	if c.nodeStop != nil {
		most = min(most, c.nodeStopGrace())
	}
	return most
}

func (c *Core) kill(m *message.Kill) {
	t := c.task(m.Framework, m.Task)
	if t == nil {
		c.answerUnknown(m.Framework, m.Task, offer.ReasonTaskUnknown, "asked to kill an unknown task")
		return
	}
	c.killTask(t, c.grace(t, m.Policy), m.Reason, m.Message)
}

// killTask begins a kill or shortens one in progress; a later kill never adds time. The kill is
// journaled so that a restarted slave continues it, but does not wait for the disk.
func (c *Core) killTask(t *task, grace time.Duration, reason offer.Reason, text string) {
	if t.state.Terminal() {
		return
	}
	c.dropLapsedKill(t)
	signalAt, at := c.killTimes(t, grace)
	if t.kill != nil {
		if reason != offer.ReasonMaxCompletionTimeReached {
			t.kill.limitOnly = false
		}
		if !at.Before(t.kill.at) {
			return
		}
		t.kill.at = at
	} else {
		t.kill = &killing{at: at, reason: reason, text: text, limitOnly: reason == offer.ReasonMaxCompletionTimeReached}
		t.kill.timer.kind, t.kill.timer.task = timerKill, t
		c.endChecks(t)
	}
	t.kill.grace = grace
	t.kill.signalAt = signalAt
	c.reportService(t)
	if t.phase != phaseLaunching && t.phase != phaseQueued {
		c.persistFor(t.fw, &Killed{Framework: t.fw.id, Task: t.info.ID, Policy: exactPolicy(grace), Reason: t.kill.reason}, continuation{})
	}
	c.performKill(t, grace)
}

// exactPolicy returns a policy with this grace period. In a policy zero means the default, so no
// grace is a negative value.
func exactPolicy(grace time.Duration) *offer.KillPolicy {
	if grace <= 0 {
		grace = -1
	}
	return &offer.KillPolicy{Grace: grace}
}

func (c *Core) performKill(t *task, grace time.Duration) {
	if c.delaySignal(t) {
		return
	}
	switch t.phase {
	case phaseLaunching, phaseQueued:
		reason, text := t.kill.reason, t.kill.text
		if reason == offer.ReasonNone {
			reason, text = offer.ReasonTaskKilledDuringLaunch, "killed before it was started"
		}
		c.update(t, c.report(t, c.killedState(t), reason, text), nil)
	case phaseSent:
		if t.exec.conn != 0 {
			c.emit(SendExecutor{Conn: t.exec.conn, Message: &message.ExecutorKill{Task: t.info.ID, Policy: exactPolicy(grace)}})
		}
		c.armExecutorDeadline(t)
	case phaseStarting:
		c.emitKill(t, false) // cancels the start; a process that still appears gets its grace
	case phaseRunning:
		c.signalTask(t)
	}
}

// signalTask carries out a kill on a task that runs.
func (c *Core) signalTask(t *task) {
	if c.delaySignal(t) {
		return
	}
	k := t.kill
	if !k.at.After(c.now) {
		c.sendSigkill(t)
		return
	}
	c.timers.arm(&k.timer, k.at)
	if k.signalled {
		return
	}
	k.signalled = true
	c.emitKill(t, false)
	c.reportKilling(t)
}

func (c *Core) emitKill(t *task, force bool) {
	c.emit(Kill{Container: t.container, Force: force, KeepStoring: t.mayHaveEndedInTime()})
}

func (c *Core) reportKilling(t *task) {
	if t.state != offer.Killing && t.fw.info.Capabilities.Has(offer.KillingState) && !t.fw.removed {
		c.update(t, c.report(t, offer.Killing, t.kill.reason, t.kill.text), nil)
	}
}

func (c *Core) sendSigkill(t *task) {
	if t.phase != phaseRunning || t.kill == nil {
		return
	}
	c.emitKill(t, true)
	c.timers.arm(&t.kill.timer, c.now.Add(sigkillInterval))
}

// armExecutorDeadline bounds the time that an executor with EndWithLateTask has to kill a task.
func (c *Core) armExecutorDeadline(t *task) {
	if t.kill != nil && t.exec.info.EndWithLateTask {
		c.timers.arm(&t.kill.timer, t.kill.at.Add(c.shutdownGrace(t.exec)))
	}
}

// handleKillTimer handles a kill's timer. After the stop delay it begins the kill. After the grace
// period it sends SIGKILL, or destroys a custom executor that has not ended the task.
func (c *Core) handleKillTimer(t *task) {
	if t.kill.delayed {
		c.performKill(t, max(t.kill.at.Sub(c.now), 0))
		return
	}
	if t.hasOwnContainer() {
		c.sendSigkill(t)
		return
	}
	e := t.exec
	if t.phase != phaseSent || e.phase == execStopping || e.phase == execEnded {
		return
	}
	e.late = fmt.Sprintf("its executor was ended because it did not end task %q in time", t.info.ID)
	c.destroyExecutor(e, offer.ReasonExecutorTerminated)
}

// stoppedBySignal reports whether the task got the stop signal. Exit status 0 then means a clean
// stop, not finished work, unless a function has returned its result within its time limit. Only
// the runner knows whether the signal came in time, and whether an earlier run of the slave sent
// it.
func (t *task) stoppedBySignal(ev *Exited) bool {
	k := t.kill
	if k == nil || len(ev.Result) > 0 && k.reason != offer.ReasonMaxCompletionTimeReached {
		return false
	}
	return (k.replayed || k.signalled) && !ev.Unsignalled
}

// killedState returns the terminal state of a killed task. A drain that marks the slave gone makes
// its tasks GoneByOperator.
func (c *Core) killedState(t *task) offer.State {
	switch {
	case t.kill.reason == offer.ReasonMaxCompletionTimeReached:
		return offer.Failed
	case t.kill.reason == offer.ReasonSlaveRestarted && (t.phase == phaseLaunching || t.phase == phaseQueued):
		return offer.Dropped
	case t.kill.reason == offer.ReasonLeaseExpired, t.kill.reason == offer.ReasonSlaveRestarted:
		return offer.Gone
	case t.kill.reason == offer.ReasonSlaveDraining && c.draining != nil && c.draining.MarkGone:
		return offer.GoneByOperator
	}
	return offer.Killed
}

// answerUnknown reports a task that the slave has no record of. Dropped promises that it never
// started, which only a slave with its whole journal can know.
func (c *Core) answerUnknown(f offer.FrameworkID, id offer.TaskID, reason offer.Reason, text string) {
	state := offer.Dropped
	if c.cfg.JournalLost {
		state, reason, text = offer.Gone, offer.ReasonSlaveRestarted, "the slave lost its journal, and killed its tasks"
	}
	c.reportAbsentTask(offer.Framework{ID: f}, "", id, state, reason, text)
}
