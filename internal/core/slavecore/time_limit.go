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
