package launchercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// liveAttempt returns the member whose live attempt has this ID, or nil.
func (c *Core) liveAttempt(id offer.TaskID) *member {
	if m := c.tasks[id]; m != nil && m.at.Task == id && m.isLive() {
		return m
	}
	return c.attempts[id]
}

// indexAttempt makes an attempt known to liveAttempt. A first attempt has its task's ID, and needs
// no entry.
func (c *Core) indexAttempt(m *member) {
	if m.at.Task != m.task.Task.ID {
		c.attempts[m.at.Task] = m
	}
}

// handleStatus applies a status to its attempt. A repeated status changes nothing.
func (c *Core) handleStatus(st *offer.Status) {
	m := c.liveAttempt(st.TaskID)
	if m == nil && warmcall.IsSlot(st.TaskID) && c.replaced[st.TaskID] == nil {
		c.handleSlotStatus(st)
		return
	}
	if m == nil {
		c.handleUnknownStatus(st)
		return
	}
	if m.ended || !st.UUID.IsZero() && st.UUID == m.lastUUID {
		return
	}
	u := m.unit
	m.lastUUID = st.UUID
	m.hasStatus = st.State != offer.Unknown // after TASK_UNKNOWN the master is asked again
	if m.at.Slave == "" && st.SlaveID != "" {
		c.learnSlave(m, st.SlaveID)
	}
	m.trackVolumes(st, c.continued)
	switch {
	case st.State.Terminal():
		c.noteQuickEnd(m, st)
		c.endMember(m, st)
		return
	case st.State == offer.Unreachable || st.State == offer.Unknown:
		if m.unreachableSince.IsZero() {
			m.unreachableSince = c.now
		}
	default:
		m.unreachableSince = time.Time{}
		if st.State == offer.Running && !m.ran {
			m.ran = true
			c.scheduleSuccess(u)
		}
		if m.isReady(st) {
			m.giveUpOld()
		}
	}
	m.state = st.State
	if u.phase == placed && c.allHaveStatus(u) {
		u.reconcileAt = time.Time{}
	}
	if st.State == offer.Unknown && u.reconcileAt.IsZero() && m.unreachableTimeout(c) == core.Wait {
		u.reconcileAt = c.now.Add(c.cfg.Silence) // nobody else would learn that an operator has given up its slave
	}
	o := m.outcome(core.Changed)
	o.Status = *st
	c.emitOutcome(o)
	c.setTimer(u)
}

// learnSlave records the slave of an attempt that was adopted without one.
func (c *Core) learnSlave(m *member, slave offer.SlaveID) {
	c.decrementSlave(m.at.Slave)
	m.class.set.count(m, -1)
	m.at.Slave = slave
	if isResident(m.task) {
		m.task.Home = slave
	}
	c.slaves[slave]++
	m.class.set.count(m, 1)
}

func (c *Core) allHaveStatus(u *unit) bool {
	for _, m := range u.members {
		if !m.hasStatus {
			return false
		}
	}
	return true
}

// leaveSlave stops counting an attempt that has ended on its slave and in its set.
func (c *Core) leaveSlave(m *member) {
	m.ended, m.unreachableSince = true, time.Time{}
	delete(c.attempts, m.at.Task)
	c.decrementSlave(m.at.Slave)
	m.class.set.count(m, -1)
	m.discounted = 0
	c.roles[m.unit.role].changed()
}

// endMember records the end of one member's attempt. If it did not succeed, the other members are
// killed. The unit's attempt ends with its last member.
func (c *Core) endMember(m *member, st *offer.Status) {
	u := m.unit
	c.leaveSlave(m)
	status := *st
	m.status, m.state = &status, st.State
	bad := st.State != offer.Finished
	// A member may fail because another one was preempted, and be reported first.
	if u.cause == nil && bad && !m.ending || Preempted(*st) {
		u.cause = m
	}
	u.forgiveOthers()
	u.failOOMSurvivors()
	rest := 0
	for _, x := range u.members {
		if x.ended {
			continue
		}
		rest++
		if (bad || u.firstHasSucceeded()) && !x.ending {
			x.ending = true
			if !u.killed { // otherwise the kill was sent already
				u.killAt = c.now.Add(c.cfg.KillAgain)
				c.effect(Kill{Task: x.at.Task, Slave: x.at.Slave, Policy: x.killPolicy()})
			}
		}
	}
	if rest > 0 {
		o := m.outcome(core.Changed)
		o.Status = status
		c.emitOutcome(o)
		c.setTimer(u)
		return
	}
	c.endAttempt(u)
}

// endAttempt reports the end of a unit's attempt, and then queues the unit again or removes it.
func (c *Core) endAttempt(u *unit) {
	u.countEviction()
	again, until, why := c.decideRetry(u)
	cause := u.cause
	u.cause, u.killAt, u.reconcileAt = nil, time.Time{}, time.Time{}
	kind := core.Ended
	if again {
		kind = core.Retrying
	}
	for _, m := range u.members {
		o := m.outcome(kind)
		o.Status, o.Why = *m.status, why
		if again {
			o.Again = until
			if until.IsZero() {
				o.Again = c.now
			}
		}
		c.emitOutcome(o)
	}
	if !again {
		c.removeUnit(u)
		return
	}
	after := "it finished"
	if cause != nil {
		after = describeStatus(cause.status)
	}
	c.requeue(u, until, after)
}

func ordinal(n int) string {
	suffix := "th"
	if n%100 < 11 || n%100 > 13 {
		switch n % 10 {
		case 1:
			suffix = "st"
		case 2:
			suffix = "nd"
		case 3:
			suffix = "rd"
		}
	}
	return fmt.Sprint(n, suffix)
}

// handleTimer does what is due for a unit, and sets its next timer.
func (c *Core) handleTimer(u *unit) {
	if u.parked {
		u.until = time.Time{}
		c.setTimer(u)
		return
	}
	if u.phase == backingOff {
		if later := c.backoffUntil(u); later.After(c.now) { // a unit with the same backoff key has failed meanwhile
			u.until = later
		} else if !u.until.After(c.now) {
			c.enqueue(u, time.Time{}, "")
			return
		}
		c.setTimer(u)
		return
	}
	c.handleHistoryTimer(u)
	if u.phase == waiting {
		c.setTimer(u)
		return
	}
	if !u.killAt.IsZero() && !u.killAt.After(c.now) {
		c.killAgain(u)
	}
	if !u.reconcileAt.IsZero() && !u.reconcileAt.After(c.now) {
		u.reconcileAt = time.Time{}
		c.reconcileSilent(u)
	}
	for _, m := range u.members {
		if at := m.giveUpAt(c); !at.IsZero() && !at.After(c.now) {
			c.replaceUnreachable(m)
			return // the unit may be gone
		}
	}
	c.setTimer(u)
}

// reconcileSilent asks the master about the members that have had no status since their launch.
func (c *Core) reconcileSilent(u *unit) {
	var refs []Ref
	for _, m := range u.members {
		if !m.ended && !m.hasStatus && m.at.Task != "" {
			refs = append(refs, Ref{TaskOf(&m.at), m.at.Slave, m.task.Task.Lease})
		}
	}
	for len(refs) > 0 && c.subscribed {
		n := min(len(refs), reconcileBatch)
		c.effect(Reconcile{refs[:n:n]})
		refs = refs[n:]
	}
	if u.phase == placed && !c.allHaveStatus(u) {
		u.reconcileAt = c.now.Add(c.cfg.Silence)
	}
}

// undoPlacement requeues a unit that this matching run has placed but not launched.
func (c *Core) undoPlacement(u *unit) {
	for _, m := range u.members {
		c.unplaceMember(m)
	}
	c.markWaiting(u)
}
