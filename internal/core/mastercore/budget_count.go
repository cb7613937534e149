package mastercore

import (
	"github.com/meros-project/meros/internal/base/invariant"
	"github.com/meros-project/meros/offer"
)

// Each draining slave and each held kill asks for its budgets again and again, and a budget can be as
// large as the cluster. So a budget keeps its count, and only slaves that have changed are recounted.

// staleSlaves are those on which the result of countsForBudget may have changed since it was recorded.
type staleSlaves struct {
	list []uint32
	has  map[uint32]bool // never ranged over
}

// countsForBudget reports whether a task counts as running for its budget.
func (c *Core) countsForBudget(slot uint32) bool {
	t := c.tasks.records.get(slot)
	if x := c.planInfos[slot]; x != nil && x.hasHealthCheck && !t.has(taskHealthy) {
		return false
	}
	_, killed := c.killing[slot]
	runs := t.latest == offer.Running && t.has(taskHolds) && !killed
	serves := runs && !t.has(taskUnhealthy) && !c.unavailable(slot)
	return serves && c.slaves.get(t.slave).connected()
}

// markBudgetsStale must accompany each change of what countsForBudget reads.
func (c *Core) markBudgetsStale(slave uint32) {
	stale := &c.planner.staleBudgets
	if len(c.sets) == 0 || stale.has[slave] {
		return
	}
	if stale.has == nil {
		stale.has = map[uint32]bool{}
	}
	stale.has[slave] = true
	stale.list = append(stale.list, slave)
}

// spareInBudget returns how many more tasks of a budget may be disrupted.
func (c *Core) spareInBudget(set *taskSet) int {
	stale := &c.planner.staleBudgets
	for _, n := range stale.list {
		delete(stale.has, n)
		for slot := c.slaves.get(n).tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
			if x := c.planInfos[slot]; x != nil && x.budget.set != nil {
				x.setCounted(c.countsForBudget(slot))
			}
		}
	}
	stale.list = stale.list[:0]
	return set.running - set.minRunning
}

func (x *planInfo) setCounted(counted bool) {
	switch {
	case counted && !x.counted:
		x.budget.set.running++
	case !counted && x.counted:
		x.budget.set.running--
	}
	x.counted = counted
}

// checkBudgetCounts verifies that no change has missed markBudgetsStale.
func (c *Core) checkBudgetCounts() error {
	running := map[*taskSet]int{}
	for slot, x := range c.planInfos { // in any order
		if x.budget.set == nil {
			continue
		}
		t := c.tasks.records.get(slot)
		if !c.planner.staleBudgets.has[t.slave] && x.counted != c.countsForBudget(slot) {
			return invariant.Violated("D0", "task %s is wrongly counted for its budget: %t", t.id(), x.counted)
		}
		if x.counted {
			running[x.budget.set]++
		}
	}
	for _, set := range c.sets { // in any order
		if set.running != running[set] {
			return invariant.Violated("D0", "budget %s counts %d running tasks and has %d", set.key.name, set.running, running[set])
		}
	}
	return nil
}
