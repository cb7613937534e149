package marathoncore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// A release may pass its first probes, and fail soon after. So an upgrade keeps the old instances that
// its minimum needs until one new instance has stayed available for the length of a trial. The new ones
// serve meanwhile. Nothing is stored, so a new leader begins the trial again.

const (
	// trialMargin lets a regular probe see an instance that has had some requests.
	trialMargin = 15 * time.Second
	// longestProbing is for how long a trial probes with the default interval.
	longestProbing = time.Minute + trialMargin
	// slaveReportTime is how long a slave may take to report a probe that has timed out.
	slaveReportTime = 2 * time.Second
)

// trialLength is short for an app with quick checks. It is zero for one without health checks, and for
// one that asks for no minimum uptime.
func trialLength(def *spec.App) time.Duration {
	if uptime := def.UpgradeStrategy.MinUptimeSeconds; uptime != nil && *uptime == 0 {
		return 0
	}

	parts := partsOf(def)
	var interval time.Duration
	for _, part := range parts {
		for _, k := range part.HealthChecks {
			interval = max(interval, seconds(k.IntervalSeconds))
		}
	}
	probing := min(interval+trialMargin, 3*interval, longestProbing)

	// A slave does not report a probe that is unanswered, so its last one gets the time to fail.
	length := probing
	for _, part := range parts {
		for _, k := range part.HealthChecks {
			if k.BySlave() {
				lastProbe := probing.Truncate(seconds(k.IntervalSeconds))
				length = max(length, lastProbe+seconds(k.TimeoutSeconds)+slaveReportTime)
			}
		}
	}
	return length
}

// awaitsTrial reports whether an unproven configuration has old instances to replace, and has not passed
// its trial yet. It ignores the app's mode, which a forced request changes for a moment.
func (a *app) awaitsTrial() bool {
	if a.want.def == nil || a.succession.newServed || a.count(stale, terminating|inactive) == 0 {
		return false
	}
	return trialLength(a.want.def) > 0 && !a.isProven(a.want.configVersion)
}

// onTrial reports whether an upgrade waits for its trial now. It does not while no old instance serves.
func (a *app) onTrial() bool { return a.awaitsTrial() && a.oldMayServe() }

// oldMayServe reports whether an old instance is available, or may be so after a failover.
func (a *app) oldMayServe() bool {
	found := a.count(available|stale, 0) > 0
	if !found {
		a.instances.Scan(func(_ uint64, i *instance) bool {
			found = i.class&stale != 0 && i.availabilityUnknown()
			return !found
		})
	}
	return found
}

// trialRuns reports whether an upgrade will move on by itself, unless its new instances fail.
func (a *app) trialRuns() bool { return a.count(available, stale) > 0 && a.onTrial() }

// trialSecondsLeft returns when the first new instance will have passed the trial, or 0 if none runs.
func (c *Core) trialSecondsLeft(a *app) int {
	if !a.trialRuns() {
		return 0
	}

	length := trialLength(a.want.def)
	end := c.now.Add(length)
	for _, i := range a.instances.Values() {
		if i.trialTimer != nil && i.trialTimer.at.Before(end) {
			end = i.trialTimer.at
		}
	}
	left := max(end.Sub(c.now), length-c.now.Sub(c.connectedAt), time.Second)
	return int(left.Round(time.Second).Seconds())
}

// upgraded reports whether all wanted instances are available, and no longer on trial.
func (a *app) upgraded() bool { return a.count(available, stale) >= a.target() && !a.onTrial() }

// missedTrial completes a sentence about "no new instance".
func (a *app) missedTrial() string {
	return fmt.Sprintf("has stayed available for its trial of %.0f s", trialLength(a.want.def).Seconds())
}

// leftByEarlierTrial reports whether an old instance is one that the present trial cannot count on.
func (i *instance) leftByEarlierTrial() bool {
	return i.class&stale != 0 && !i.app.isProven(i.version.configVersion) && i.app.onTrial()
}

// oldToKeep returns how many old instances an upgrade on trial keeps. If new instances need the room,
// it does not keep those that serve nobody, or a fix would prolong the outage that it is to end.
func (a *app) oldToKeep(least int) int {
	needsRoom := a.waiting > 0 || a.count(0, outgoing|terminating|inactive) < a.target()
	if !needsRoom {
		return least
	}

	useful := a.instancesWhere(func(i *instance) bool {
		mayServe := i.class&available != 0 || i.availabilityUnknown() || i.isSuccessor && !i.served
		return mayServe && i.class&outgoing != 0 && !i.terminating
	})
	return min(least, len(useful))
}

// watchTrial follows every change of an instance.
func (c *Core) watchTrial(i *instance) {
	if i.class&(available|stale) != available || !i.app.awaitsTrial() {
		c.stopTimer(i.trialTimer)
		i.trialTimer = nil
	} else if i.trialTimer == nil {
		c.beginTrial(i, c.now)
	}
}

// beginTrial times an instance's trial.
func (c *Core) beginTrial(i *instance, from time.Time) {
	end := from.Add(trialLength(i.app.want.def))

	var expire func()
	expire = func() {
		i.trialTimer = nil
		switch {
		case i.app.succession.newServed:
		case i.awaitsProbe(end): // it may hang, and the probe's timeout may outlast the trial
			i.trialTimer = c.setTimer(c.now.Add(time.Second), expire)
		default:
			c.endTrial(i, from)
		}
	}
	i.trialTimer = c.setTimer(end, expire)
}

// awaitsProbe reports whether a regular probe from before the given time is still unanswered. The
// probes that a slave makes are not known; trialLength allows for them.
func (i *instance) awaitsProbe(sentBefore time.Time) bool {
	return slices.ContainsFunc(i.health, func(h *health) bool { return h.next == nil && h.sentAt.Before(sentBefore) })
}

// endTrial passes a trial, or repeats it after a time without a master, in which Marathon would not have
// heard of an exit. Both count as progress, because the upgrade could not have moved on earlier.
func (c *Core) endTrial(i *instance, began time.Time) {
	a := i.app
	switch {
	case c.disconnected:
		c.beginTrial(i, c.now)
	case c.connectedAt.After(began):
		c.beginTrial(i, c.connectedAt)
	default:
		a.succession.newServed = true
	}

	a.condition.progressAt = c.now
	if a.watch != nil {
		c.extendDeadline(a)
	}
	c.markDirty(a)
}
