package mastercore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// drainRetry is how often a drain that waits for disruption budgets checks them again.
const drainRetry = time.Second

// beginDrain starts to empty a connected slave. If some of its tasks have disruption budgets or may
// finish, the master kills the others itself, as the budgets allow, and sends the Drain when none of
// those is left or the deadline has come. The deadline counts anew under a new leader.
func (c *Core) beginDrain(n uint32, s *slave) {
	if c.restored.active() && s.wantedDrain() != nil {
		return // it may have been cancelled since the backup
	}
	if s.drain != nil && !s.down() && s.drain.Deadline >= 0 && (s.drain.Finish || c.holdsDrain(s)) {
		if more := s.ensureExtra(); more.drainBy == 0 {
			more.drainBy = c.in(cmp.Or(s.drain.Deadline, offer.DefaultDrainDeadline))
		}
		c.continueDrain(n, s)
		return
	}
	c.sendDrain(s)
}

func (c *Core) sendDrain(s *slave) {
	s.drainWait = nil
	if s.drain != nil && s.tasks.count > 0 {
		c.notifyDrain(s, 0)
	}
	if s.extra != nil {
		s.extra.drainDue = 0
	}
	c.send(s.conn, &message.Drain{Config: s.wantedDrain()})
}

// holdsDrain reports whether a draining slave runs a task that a budget protects, or that may finish.
func (c *Core) holdsDrain(s *slave) bool {
	for slot := s.tasks.head; slot != 0 && len(c.planInfos) > 0; slot = c.tasks.records.get(slot).inSlave.next {
		if c.protectedBy(slot) != nil || c.mayFinish(s, slot) {
			return true
		}
	}
	return false
}

// mayFinish reports whether the drain of s waits for a task, whose time limit ends it before the deadline.
func (c *Core) mayFinish(s *slave, slot uint32) bool {
	x := c.planInfos[slot]
	return s.drain.Finish && x != nil && x.end != 0 && x.end <= s.extra.drainBy && c.tasks.records.get(slot).has(taskHolds)
}

// protectedBy returns the budget of a task that has not ended and is not being killed, if any.
func (c *Core) protectedBy(slot uint32) *taskSet {
	_, killed := c.killing[slot]
	if x := c.planInfos[slot]; x != nil && x.budget.set != nil && x.budget.set.minRunning > 0 && !killed && c.tasks.records.get(slot).has(taskHolds) {
		return x.budget.set
	}
	return nil
}

func (c *Core) continueDrain(n uint32, s *slave) {
	more := s.ensureExtra()
	more.drainDue = 0
	if s.drain == nil || !s.connected() { // it begins again when the slave registers
		return
	}
	next := c.in(drainRetry)
	if !s.busy { // else the registry may already have ended the drain
		if c.tick < more.drainBy {
			c.evictWithinBudgets(s)
		} else {
			c.overruleBudgets(n, s)
		}
		if c.tick >= more.drainBy || !c.holdsDrain(s) {
			c.sendDrain(s)
			return
		}
		c.announceDrain(s)
		next = min(next, more.drainBy)
	}
	more.drainDue = next
	c.timers.set(timerDrain, uint64(n), more.drainDue)
}

// evictWithinBudgets kills the tasks of a draining slave that no budget needs, and that may not finish.
func (c *Core) evictWithinBudgets(s *slave) {
	why := offer.Refuse(offer.ReasonSlaveDraining, "the slave is being drained")
	spare := map[*taskSet]int{} // never ranged over
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		if !c.tasks.records.get(slot).has(taskHolds) {
			continue
		}
		if _, killed := c.killing[slot]; killed {
			c.shortenGrace(s, slot)
			continue
		}
		group, x := []uint32{slot}, c.planInfos[slot]
		if x != nil && x.gang.set != nil { // a gang stays while any of its members is needed
			group = x.gang.set.slots
		}
		here := c.tasks.records.get(slot).slave
		taken := map[*taskSet]int{} // by the members on this slave; never ranged over
		if slices.ContainsFunc(group, func(member uint32) bool {
			if c.tasks.records.get(member).slave == here && c.mayFinish(s, member) {
				return true
			}
			set := c.budgetOf(member)
			if set == nil {
				return false
			}
			if _, ok := spare[set]; !ok {
				spare[set] = c.spareInBudget(set)
			}
			if c.tasks.records.get(member).slave == here {
				taken[set]++
			}
			return spare[set] < max(taken[set], 1)
		}) {
			continue
		}
		for _, member := range group {
			if _, killed := c.killing[member]; killed || c.tasks.records.get(member).slave != here || !c.tasks.records.get(member).has(taskHolds) {
				continue
			}
			if set := c.budgetOf(member); set != nil {
				spare[set]--
			}
			c.evict(member, why, c.drainPolicy(s, member))
		}
	}
}

// shortenGrace repeats the kill of a task whose grace would end well after the one that a drain allows.
func (c *Core) shortenGrace(s *slave, slot uint32) {
	const worthwhile = 30 * time.Second
	most, x := s.drain.MaxGrace, c.planInfos[slot]
	if most >= 0 && x != nil && x.leaves-moment(worthwhile) > c.in(most) {
		c.sendKill(slot, &offer.KillPolicy{Grace: cmp.Or(most, -1)})
	}
}

// drainPolicy caps a task's grace as the drain asks; nil leaves the task its own.
func (c *Core) drainPolicy(s *slave, slot uint32) *offer.KillPolicy {
	grace := offer.DefaultKillGrace
	if x := c.planInfos[slot]; x != nil {
		grace = x.grace
	}
	if most := s.drain.MaxGrace; most >= 0 && most < grace {
		return &offer.KillPolicy{Grace: cmp.Or(most, -1)}
	}
	return nil
}

// budgetOf returns the budget that a task's end would count against, if any.
func (c *Core) budgetOf(slot uint32) *taskSet {
	if set := c.protectedBy(slot); set != nil && c.countsForBudget(slot) {
		return set
	}
	return nil
}
