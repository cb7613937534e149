package mastercore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
)

// drainRetry is how often a drain that waits for disruption budgets looks at them again.
const drainRetry = time.Second

// beginDrain starts to empty a connected slave. If some of its tasks have disruption budgets, the
// master kills tasks itself, as the budgets allow, and sends the Drain when none of those is left
// or the deadline has come. The deadline counts anew under a new leader.
func (c *Core) beginDrain(n uint32, s *slave) {
	if s.drain != nil && !s.down() && s.drain.Deadline >= 0 && c.budgeted(s) {
		if more := s.more(); more.drainBy == 0 {
			more.drainBy = c.in(cmp.Or(s.drain.Deadline, offer.DefaultDrainDeadline))
		}
		c.continueDrain(n, s)
		return
	}
	c.sendDrain(s)
}

func (c *Core) sendDrain(s *slave) {
	if s.extra != nil {
		s.extra.drainDue = 0
	}
	c.send(s.conn, &message.Drain{Config: s.wantedDrain()})
}

// budgeted reports whether a slave runs a task that a budget protects.
func (c *Core) budgeted(s *slave) bool {
	for slot := s.tasks.head; slot != 0 && len(c.terms) > 0; slot = c.tasks.records.get(slot).slaveNext {
		_, killed := c.killing[slot]
		if x := c.terms[slot]; x != nil && x.budget.set != nil && x.budget.set.least > 0 && !killed && c.tasks.records.get(slot).has(taskHolds) {
			return true
		}
	}
	return false
}

func (c *Core) continueDrain(n uint32, s *slave) {
	more := s.more()
	more.drainDue = 0
	if s.drain == nil || !s.connected() { // it begins again when the slave registers
		return
	}
	next := c.in(drainRetry)
	if !s.busy { // else the registry may already have ended the drain
		if c.tick < more.drainBy {
			c.evictWithinBudgets(s)
		}
		if c.tick >= more.drainBy || !c.budgeted(s) {
			c.sendDrain(s)
			return
		}
		next = min(next, more.drainBy)
	}
	more.drainDue = next
	c.timers.set(timerDrain, uint64(n), more.drainDue)
}

// evictWithinBudgets kills the tasks of a draining slave that no budget needs.
func (c *Core) evictWithinBudgets(s *slave) {
	why := offer.Refuse(offer.ReasonSlaveDraining, "the slave is being drained")
	spare := map[*taskSet]int{} // looked up
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).slaveNext {
		if _, killed := c.killing[slot]; killed || !c.tasks.records.get(slot).has(taskHolds) {
			continue
		}
		group, x := []uint32{slot}, c.terms[slot]
		if x != nil && x.gang.set != nil { // a gang stays while any of its members is needed
			group = x.gang.set.slots
		}
		if slices.ContainsFunc(group, func(member uint32) bool {
			set := c.budgetOf(member)
			if _, ok := spare[set]; set != nil && !ok {
				spare[set] = c.spare(set)
			}
			return set != nil && spare[set] <= 0
		}) {
			continue
		}
		if set := c.budgetOf(slot); set != nil {
			spare[set]--
		}
		grace := offer.DefaultKillGrace
		if x != nil {
			grace = x.grace
		}
		var policy *offer.KillPolicy
		if most := s.drain.MaxGrace; most >= 0 && most < grace {
			policy = &offer.KillPolicy{Grace: cmp.Or(most, -1)}
		}
		c.evict(slot, why, policy)
	}
}

// budgetOf returns the budget that a task's end would count against, if any.
func (c *Core) budgetOf(slot uint32) *taskSet {
	if x := c.terms[slot]; x != nil && x.budget.set != nil && x.budget.set.least > 0 && c.serving(slot) {
		return x.budget.set
	}
	return nil
}
