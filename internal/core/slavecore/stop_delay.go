package slavecore

import (
	"cmp"
	"time"

	"github.com/meros-project/meros/offer"
)

// stopDelay is the time that a task is out of discovery before it is signalled. It takes at most
// half of maxGrace.
func (c *Core) stopDelay(t *task) time.Duration {
	if t.instance == nil {
		return 0
	}
	c.serviceState(t) // a recovered task may not have its service state yet
	if !t.instance.served {
		return 0
	}
	d := t.info.Discovery
	delay := d.StopDelay
	if c.cfg.ServesNames && len(d.Ports) > 0 {
		delay = cmp.Or(delay, offer.DefaultStopDelay)
	}
	return max(0, min(delay, c.maxGrace()/2, offer.MaxServiceDelay))
}

// killTimes returns when a kill with this grace signals the task, and when the grace ends. A later
// kill does not restart the stop delay, and one without grace ends it.
func (c *Core) killTimes(t *task, grace time.Duration) (signal, end time.Time) {
	signal = c.now
	switch {
	case grace <= 0:
	case t.kill == nil:
		signal = c.now.Add(c.stopDelay(t))
	case t.kill.signalAt.After(c.now):
		signal = t.kill.signalAt
	}
	if signal.After(c.now) {
		signal = c.now.Add(min(signal.Sub(c.now), c.maxGrace()))
		grace = min(grace, c.maxGrace()-signal.Sub(c.now))
	}
	return signal, signal.Add(grace)
}

// delaySignal reports whether a task that is being killed is still in its stop delay.
func (c *Core) delaySignal(t *task) bool {
	k := t.kill
	k.delayed = k.signalAt.After(c.now)
	if k.delayed {
		c.timers.arm(&k.timer, k.signalAt)
		if t.hasOwnContainer() {
			c.reportKilling(t)
		}
	}
	return k.delayed
}
