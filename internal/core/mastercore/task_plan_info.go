package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A planInfo holds what the planner needs to know of a live task beyond its record. Most tasks have
// none.
type planInfo struct {
	started          moment
	end              moment // by its MaxCompletion and its kill grace; zero: unknown
	grace            time.Duration
	leaves           moment        // when the grace of its kill ends; zero if it is not being killed
	stopsBy          moment        // when the grace of a kill that an earlier leader has seen should end; zero if none
	preemptedRuntime time.Duration // the running time that earlier attempts lost to preemption
	endless          bool
	priority         int
	gang, budget     membership
	// evictionReason is the reason and message for its terminal status, once the master has killed
	// it.
	evictionReason *offer.Refusal
	held           *heldKill
	// hasHealthCheck means that the task counts for its budget only while it is healthy.
	hasHealthCheck bool
	counted        bool          // it is part of its budget's running; see budget_count.go
	keepsRoom      bool          // its latest kill had KillPolicy.KeepRoom
	keptUntil      time.Duration // see planner.Grant.KeptUntil
	returnedAt     moment        // when its slave last came back from being unreachable; zero: never
}

// taskSet is the live tasks of a gang or of a disruption budget.
type taskSet struct {
	key   setKey
	slots []uint32
	// minRunning is how many tasks of a budget must stay running. The newest task sets it, and
	// setByStart is when that task started.
	minRunning int
	setByStart moment
	declared   bool // the framework has declared the budget, which overrides what its tasks say
	running    int  // the tasks of a budget that are counted; read it through spareInBudget

	overrulings int          // the drains whose deadlines have left it short; see drain_overruled.go
	failed      offer.TaskID // the last task that ended by itself, at failedAt
	failedAt    moment
}

type setKey struct {
	framework uint32
	budget    bool
	name      string
}

type membership struct {
	set   *taskSet
	index int
}

// recordPlanInfo records the planInfo of a task, if it needs one. elapsed is the time since its
// launch.
func (c *Core) recordPlanInfo(slot uint32, t *offer.Task, gang string, elapsed time.Duration) {
	if t.MaxCompletion <= 0 && t.Priority == 0 && gang == "" && t.Budget.Name == "" && t.Kill.Grace == 0 && !t.Endless {
		return
	}
	x := &planInfo{started: c.tick - moment(min(max(elapsed, 0), maxWait)), grace: t.Kill.Duration(), priority: t.Priority, endless: t.Endless, hasHealthCheck: t.Health != nil}
	if t.MaxCompletion > 0 {
		x.end = max(1, x.started+moment(min(t.MaxCompletion, maxWait)+min(x.grace, maxWait/2)))
	}
	fn := c.tasks.records.get(slot).framework
	if gang != "" {
		x.gang = c.ensureTaskSet(setKey{fn, false, gang}).join(slot)
	}
	if t.Budget.Name != "" {
		set := c.ensureTaskSet(setKey{fn, true, t.Budget.Name})
		if !set.declared && (len(set.slots) == 0 || x.started >= set.setByStart) {
			set.minRunning, set.setByStart = t.Budget.MinRunning, x.started
		}
		x.budget = set.join(slot)
	}
	c.planInfos[slot] = x
}

func (c *Core) ensureTaskSet(key setKey) *taskSet {
	set := c.sets[key]
	if set == nil {
		set = &taskSet{key: key}
		c.sets[key] = set
	}
	return set
}

func (s *taskSet) join(slot uint32) membership {
	s.slots = append(s.slots, slot)
	return membership{s, len(s.slots) - 1}
}

// dropPlanInfo forgets the planInfo of a task that has ended.
func (c *Core) dropPlanInfo(slot uint32) {
	x := c.planInfos[slot]
	if x == nil {
		return
	}
	x.setCounted(false)
	for _, m := range [...]membership{x.gang, x.budget} {
		set := m.set
		if set == nil {
			continue
		}
		last := set.slots[len(set.slots)-1]
		set.slots[m.index], set.slots = last, set.slots[:len(set.slots)-1]
		if set.key.budget {
			c.planInfos[last].budget.index = m.index
		} else {
			c.planInfos[last].gang.index = m.index
		}
		c.dropUnusedSet(set)
	}
	delete(c.planInfos, slot)
}

func (c *Core) dropUnusedSet(set *taskSet) {
	unused := len(set.slots) == 0 && !set.declared && set.overrulings == 0
	if unused && c.sets[set.key] == set {
		delete(c.sets, set.key)
	}
}

// declareBudgets takes over the budgets that a framework states. One of zero is forgotten with its
// last task.
func (c *Core) declareBudgets(n uint32, f *framework, list []offer.Budget) {
	for _, b := range list {
		if err := b.Validate(); err != nil {
			c.refuse(f, offer.ReasonInvalidField, "demands: "+err.Error())
			continue
		}
		key := setKey{n, true, b.Name}
		if old := c.sets[key]; old == nil || !old.declared {
			if len(f.budgets) >= offer.MaxDemands {
				c.sweepBudgets(f, false)
			}
			if len(f.budgets) >= offer.MaxDemands {
				c.refuse(f, offer.ReasonLimitReached, "demands: budget "+short(b.Name)+": the framework has "+utoa(offer.MaxDemands)+" budgets, the most that is allowed")
				return
			}
			f.budgets = append(f.budgets, c.ensureTaskSet(key))
		}
		set := c.sets[key]
		set.minRunning, set.declared = b.MinRunning, true
	}
}

// sweepBudgets forgets the declared budgets that have no tasks, or all of them.
func (c *Core) sweepBudgets(f *framework, all bool) {
	var rest []*taskSet
	for _, set := range f.budgets {
		if all || len(set.slots) == 0 {
			delete(c.sets, set.key)
		} else {
			rest = append(rest, set)
		}
	}
	f.budgets = rest
}
