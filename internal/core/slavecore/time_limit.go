package slavecore

import (
	"github.com/meros-project/meros/offer"
)

func (c *Core) armTimeLimit(t *task) {
	if t.info.MaxCompletion > 0 {
		if t.completion == nil {
			t.completion = &timer{kind: timerCompletion, task: t}
		}
		c.timers.arm(t.completion, t.at.Add(t.info.MaxCompletion))
	}
}

// killAtTimeLimit ends a task that has run for too long: the stop signal now, SIGKILL after its
// grace.
func (c *Core) killAtTimeLimit(t *task) {
	if t.state.Terminal() {
		return
	}
	text := "it ran longer than " + t.info.MaxCompletion.String()
	grace := c.grace(t, nil)
	if t.kill != nil && t.kill.reason == offer.ReasonNone && c.now.Add(grace).Before(t.kill.at) {
		t.kill.reason, t.kill.text = offer.ReasonMaxCompletionTimeReached, text
	}
	c.killTask(t, grace, offer.ReasonMaxCompletionTimeReached, text)
}

// mayHaveEndedInTime reports whether only the time limit kills a task that a restarted slave has yet
// to find running.
func (t *task) mayHaveEndedInTime() bool {
	adopting := t.phase == phaseStarting && t.state != offer.Staging
	return t.kill.limitOnly && adopting
}

// handleStoring lifts the time limit of a command that has exited in time. The limit may have begun
// a kill already, if it passed while the slave was down.
func (c *Core) handleStoring(ev Storing) {
	ct := c.containers[ev.Container]
	if ct == nil || ct.task == nil {
		return
	}
	t := ct.task
	c.timers.stop(t.completion)

	switch {
	case t.kill == nil:
	case t.mayHaveEndedInTime() && !t.stoppedBySignal(&Exited{Unsignalled: ev.Unsignalled}):
		t.kill.lapsed = true
	case t.phase == phaseStarting: // the kill may have spared the wait so far
		t.kill.limitOnly = false
		c.emitKill(t, false)
	}
}

func (c *Core) dropLapsedKill(t *task) {
	if t.kill != nil && t.kill.lapsed {
		c.timers.stop(&t.kill.timer)
		t.kill = nil
	}
}
