package launchercore

import (
	"fmt"
	"time"
)

// hold is the one group that keeps plain offers while it lacks a part. Only a group that the master
// does not plan for needs it: the master is older, its allocator has no planner, or the group's
// constraints do not fit into a demand.
type hold struct {
	unit  *unit
	until time.Time
}

// placeGroup places all members of a group or none. In the second case it may hold the slots that
// it found.
func (c *Core) placeGroup(f *roleIndex, u *unit) bool {
	r := c.run
	for _, m := range u.members {
		if m.class.stuck(r.id) {
			u.waitReason = m.class.diagnosis.text()
			return false
		}
	}
	r.logging = true
	defer func() { r.logging, r.anySlot, r.log = false, false, r.log[:0] }()
	if !c.placeGroupPreferred(f, u) && !c.placeGroupAnywhere(f, u) {
		return false
	}
	if c.hold.unit == u {
		c.hold = hold{}
	}
	return true
}

func (c *Core) placeGroupAnywhere(f *roleIndex, u *unit) bool {
	r := c.run
	r.anySlot = true
	for i, m := range u.members {
		if c.place(f, m) {
			continue
		}
		why := m.class.diagnosis.text()
		m.class.failedRun = 0 // it failed only because the group took resources; other units may fit
		var found []*slot
		for _, x := range r.log {
			found = append(found, x.s)
		}
		c.undo(f, 0)
		c.holdSlots(f, u, found, i, why)
		return false
	}
	return true
}

// holdSlots holds the slots that a group has found, unless a more urgent group holds some already.
func (c *Core) holdSlots(f *roleIndex, u *unit, found []*slot, places int, why string) {
	u.waitReason = fmt.Sprintf("%d of %d members have a place; the next %s", places, len(u.members), why)
	if u.demand != nil && (u.demand.declared || u.demand.dirty && u.demand.expressible()) {
		return
	}
	if len(found) == 0 || c.hold.unit != nil && c.hold.unit != u && !u.queueEntry().before(c.hold.unit.queueEntry()) {
		return
	}
	if c.hold.unit != u {
		c.hold = hold{unit: u, until: c.now.Add(c.cfg.Hold)}
	}
	for _, s := range found {
		if !s.held {
			s.held = true
			c.mask(f, s)
		}
	}
}

// mask hides a slot from the other searches of the run.
func (c *Core) mask(f *roleIndex, s *slot) {
	f.update(s, vector{-1, -1, -1, -1, -1})
	if s.ordered {
		f.byScore.Delete(s)
		f.used.Delete(s)
		s.ordered = false
	}
}

// expireHold ends a hold whose time is over. The offers go back, and the group backs off for as
// long as it held them.
func (c *Core) expireHold() {
	u := c.hold.unit
	why := u.waitReason
	c.releaseHold()
	c.dequeue(u)
	c.enqueue(u, c.now.Add(c.cfg.Hold), "it could not gather enough for all its members: "+why)
}

// releaseHold gives the held offers back: to the present run, or else to the master.
func (c *Core) releaseHold() {
	c.hold = hold{}
	if c.run != nil {
		for _, s := range c.run.slots {
			s.held = false
		}
		return
	}
	for _, s := range append([]*slot(nil), c.pool.list...) {
		if s.held {
			c.decline(c.roles[s.role], s.offers)
			c.pool.remove(s)
		}
	}
}
