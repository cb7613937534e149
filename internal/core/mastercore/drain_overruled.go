package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// A drain's deadline overrules the budgets that still need tasks on its slave. The leader follows each
// of them until it has its minimum again, so that operators can tell whether another drain is safe.

// An OverruledBudget has been below its minimum since a drain's deadline killed some of its tasks.
type OverruledBudget struct {
	Framework  offer.FrameworkID
	Budget     offer.Budget
	Available  int
	HasVolumes bool         // a killed task had persistent volumes, so it cannot move
	Starting   bool         // a task on another slave is not available yet
	Failed     offer.TaskID // the last one that failed on another slave since the drain began
}

type overruledBudgets struct {
	list    []overruling
	bySlave map[offer.SlaveID][]OverruledBudget // views share it, so it is replaced and never changed
}

// An overruling is one drain's of one budget.
type overruling struct {
	slave      uint32
	set        *taskSet
	began, at  moment // of the drain, and of its deadline
	hasVolumes bool
}

// undeclaredBudgetLife is how long a budget that only tasks have stated is followed without any task.
// Its framework has no way to say that the service was deleted.
const undeclaredBudgetLife = time.Hour

// overruleBudgets records the budgets that lose available tasks at the deadline of a drain.
func (c *Core) overruleBudgets(n uint32, s *slave) {
	o := &c.overruled
	hasTimer := len(o.list) > 0
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		set := c.budgetOf(slot)
		if set == nil {
			continue
		}
		i := slices.IndexFunc(o.list, func(x overruling) bool { return x.slave == n && x.set == set })
		if i < 0 {
			i = len(o.list)
			o.list = append(o.list, overruling{slave: n, set: set, began: s.extra.drainBegan, at: c.tick})
			set.overrulings++
		}
		if len(c.tasks.resources.of(c.tasks.records.get(slot).resources).Volumes()) > 0 {
			o.list[i].hasVolumes = true
		}
	}

	if hasTimer {
		c.refreshOverruled()
	} else {
		c.followOverruled()
	}
}

// followOverruled refreshes the overruled budgets each second, for as long as there are any.
func (c *Core) followOverruled() {
	c.refreshOverruled()
	if len(c.overruled.list) > 0 {
		c.timers.set(timerOverruled, 0, c.in(drainRetry))
	}
}

func (c *Core) refreshOverruled() {
	var short []overruling
	bySlave := map[offer.SlaveID][]OverruledBudget{} // never ranged over
	for _, x := range c.overruled.list {
		b := c.describeOverruled(x)
		if b.Available >= b.Budget.MinRunning || c.isAbandoned(x) {
			x.set.overrulings--
			c.dropUnusedSet(x.set)
			continue
		}
		id := c.slaves.get(x.slave).info.ID
		bySlave[id] = append(bySlave[id], b)
		short = append(short, x)
	}
	c.overruled = overruledBudgets{short, bySlave}
}

func (c *Core) isAbandoned(x overruling) bool {
	set := x.set
	if c.sets[set.key] != set || c.frameworks.get(set.key.framework).state != frameworkLive {
		return true
	}
	unused := !set.declared && len(set.slots) == 0
	return unused && time.Duration(c.tick-max(x.at, set.failedAt)) > undeclaredBudgetLife
}

func (c *Core) describeOverruled(x overruling) OverruledBudget {
	set := x.set
	b := OverruledBudget{
		Framework:  c.frameworks.get(set.key.framework).info.ID,
		Budget:     offer.Budget{Name: set.key.name, MinRunning: set.minRunning},
		Available:  c.spareInBudget(set) + set.minRunning,
		HasVolumes: x.hasVolumes,
	}
	if set.failedAt > x.began {
		b.Failed = set.failed
	}
	if set.running < len(set.slots) {
		b.Starting = slices.ContainsFunc(set.slots, c.isStarting)
	}

	if s := c.slaves.get(x.slave); s.drain != nil { // its tasks count until it reports their end
		for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
			if c.budgetOf(slot) == set {
				b.Available--
			}
		}
	}
	return b
}

// isStarting reports whether a task does not count for its budget, but may soon.
func (c *Core) isStarting(slot uint32) bool {
	s := c.slaves.get(c.tasks.records.get(slot).slave)
	return !c.planInfos[slot].counted && c.protectedBy(slot) != nil && s.connected() && s.drain == nil
}

// noteBudgetFailure records the end of a task that nobody has stopped.
func (c *Core) noteBudgetFailure(slot uint32, s *slave) {
	t := c.tasks.records.get(slot)
	if set := c.protectedBy(slot); set != nil && s.drain == nil && t.latest != offer.Killed {
		set.failed, set.failedAt = t.id(), c.tick
	}
}

func (v *viewData) overruledOn(id offer.SlaveID) []OverruledBudget {
	return slices.DeleteFunc(slices.Clone(v.overruled[id]), func(b OverruledBudget) bool { return v.find(b.Framework) == nil })
}
