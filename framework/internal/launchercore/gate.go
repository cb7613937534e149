package launchercore

import (
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// A gated unit belongs to a durable queue, which decides when each attempt may begin. Between two
// attempts the unit is parked: it backs off until a Released event, and keeps its history of bad
// slaves and crashed workers.

// A Wrap returns the Data with which a function is launched on a slave of this build.
type Wrap func(data []byte, build string) []byte

// requeue schedules a unit's next attempt.
func (c *Core) requeue(u *unit, until time.Time, after string) {
	if !u.gated {
		c.enqueue(u, until, after)
		return
	}
	u.since, u.until, u.backoffReason, u.waitReason = c.now, until, after, ""
	u.phase, u.parked = backingOff, true
	c.setTimer(u)
}

// park takes a unit out of the queue. It does nothing to one whose attempt has begun.
func (c *Core) park(id string) {
	u := c.unitOf(id)
	if u == nil || !u.gated {
		return
	}
	if u.phase == placed && u.members[0].at.Task == "" {
		c.undoPlacement(u)
	}
	if u.phase == placed {
		return
	}
	c.dequeue(u)
	if c.hold.unit == u {
		c.releaseHold()
	}
	c.requeue(u, time.Time{}, u.backoffReason)
}

func (c *Core) evict(id string) {
	if u := c.unitOf(id); u != nil && u.parked {
		c.saveRefusals(u)
		c.removeUnit(u)
	}
}

// saveRefusals keeps the history of a call that slaves refuse with its own backoff, which outlives
// the unit. A call that is evicted during each delay would otherwise never reach maxRefusals.
func (c *Core) saveRefusals(u *unit) {
	if u.history == nil || u.history.refusals == 0 || u.backoff != "" {
		return
	}
	if b := c.backoffs[u.backoffKey()]; b != nil {
		b.evicted = u.history
	}
}

func (c *Core) restoreRefusals(u *unit) {
	if u.attempt == 0 { // a new job may have the ID of one that was forgotten
		return
	}
	if b := c.backoffs[u.backoffKey()]; b != nil && b.evicted != nil {
		u.history, b.evicted = b.evicted, nil
	}
}

func (c *Core) unpark(ev Released) {
	if u := c.unitOf(ev.ID); u != nil && u.parked {
		u.parked, u.wrap = false, ev.Wrap
		u.mayShareSlot = ev.MayShareSlot
		c.setSeniority(u, ev.Seniority)
		c.preferOthers(u, ev.Avoid)
		c.enqueue(u, c.sharedBackoffUntil(u), u.backoffReason)
	}
}

// sharedBackoffUntil is backoffUntil without the unit's own delay, which its queue has already
// waited for.
func (c *Core) sharedBackoffUntil(u *unit) time.Time {
	if u.backoff == "" {
		return time.Time{}
	}
	return c.backoffUntil(u)
}

// unitOf returns the group or the task of this ID, or the group that has such a member.
func (c *Core) unitOf(id string) *unit {
	if u := c.groups[id]; u != nil {
		return u
	}
	if m := c.tasks[offer.TaskID(id)]; m != nil {
		return m.unit
	}
	return nil
}

// report returns what the function of an attempt that has ended says about that end, or nil.
func (m *member) report() *envelope.Report {
	if m == nil || functionOf(m.task) == "" {
		return nil
	}
	return envelope.ParseReport(m.status.Data)
}
