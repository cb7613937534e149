package marathoncore

import (
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

// ranLong reports whether an instance ran for recovery.LongRun before its last status. Both times
// come from the slave, whose clock may differ from ours.
func (i *instance) ranLong(end *offer.Status) bool {
	return !i.started.IsZero() && end.Time.Sub(i.started) >= recovery.LongRun
}

// backOff delays an app's next launch after an instance has ended. The delay grows only after a
// failed start; other ends wait for the initial delay. An end during a delay changes nothing, or
// frequent ends would hold back all launches.
func (c *Core) backOff(a *app, failedStart bool) {
	d := a.want.def
	if d == nil || c.now.Before(a.backoffUntil) {
		return
	}

	most := seconds(d.MaxLaunchDelaySeconds)
	delay := min(seconds(d.BackoffSeconds), most)
	if failedStart {
		if a.delay > 0 {
			delay = time.Duration(min(float64(a.delay)*d.BackoffFactor, float64(most)))
		}
		a.delay = delay
		c.stopTimer(a.backoffReset)
		a.backoffReset = c.setTimer(c.now.Add(delay+most), func() { a.backoffReset = nil; c.resetBackoff(a) })
	}

	a.backoffUntil = c.now.Add(delay)
	c.stopTimer(a.backoffTimer)
	a.backoffTimer = c.setTimer(a.backoffUntil, func() { a.backoffTimer = nil; c.markDirty(a) })
}

// resetBackoff lets an app start instances at once.
func (c *Core) resetBackoff(a *app) {
	c.stopTimer(a.backoffReset)
	c.stopTimer(a.backoffTimer)
	a.delay, a.backoffUntil, a.backoffReset, a.backoffTimer = 0, time.Time{}, nil, nil
	c.markDirty(a)
}
