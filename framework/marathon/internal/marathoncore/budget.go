package marathoncore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// budget derives an app's disruption budget: preemption and drains leave as many healthy instances
// as an upgrade does. The master counts tasks, so a pod counts once for each container.
func budget(id string, def *spec.App) offer.Budget {
	if def == nil {
		return offer.Budget{Name: id}
	}
	least, _ := upgradeCapacity(def.Instances, def.UpgradeStrategy)
	if def.Pod != nil {
		least *= len(def.Pod.Containers)
	}
	return offer.Budget{Name: id, MinRunning: min(least, offer.MaxUnitCount)}
}

// budget returns the budget for an instance's tasks. The app has only one, so the successor of an old
// instance must not bring back that of its own version.
func (i *instance) budget() offer.Budget {
	return budget(i.app.id, cmp.Or(i.app.want.def, i.def()))
}

// retire kills an instance that its app no longer needs. A drain or a preemption may have taken
// another one without this leader knowing yet, so the master checks the kill against the budget.
func (c *Core) retire(i *instance) {
	i.surplus = true
	i.refundSuccessor()
	c.terminateInstance(i)
}

// killPolicy returns the policy for the task of an instance, or of one of its containers.
func (i *instance) killPolicy(task *spec.App) *offer.KillPolicy {
	withinBudget := i.surplus && i.countedByBudget()
	keepRoom := i.successorNeedsRoom()
	if !withinBudget && !keepRoom {
		return task.Grace()
	}
	policy := cmp.Or(task.Grace(), &offer.KillPolicy{})
	policy.WithinBudget = withinBudget
	policy.KeepRoom = keepRoom
	return policy
}

// successorNeedsRoom reports whether the app has fewer places than it needs without this instance.
// A resident instance has its reservation instead.
func (i *instance) successorNeedsRoom() bool {
	const leaving = stale | terminating | inactive | evacuating
	def := i.app.latest().def
	if def == nil || !i.placed() || i.def().Resident() {
		return false
	}
	others := i.app.count(0, leaving) - i.app.waiting
	if i.class&leaving == 0 {
		others--
	}
	return max(others, 0) < def.Instances
}

// countedByBudget reports whether the master's count of tasks agrees with the count of instances
// that upgrades use. Otherwise it might hold a kill for a budget that cannot be met.
func (i *instance) countedByBudget() bool {
	def := i.app.want.def
	if def == nil {
		return false
	}
	least, _ := upgradeBounds(def)
	lacksTasks := i.app.finishedParts > 0 || slices.ContainsFunc(i.parts, func(p *part) bool { return p.ended != nil })
	return least > 0 && least*max(len(i.parts), 1) == budget(i.app.id, def).MinRunning && !lacksTasks
}

// declareBudget updates the budget of an app's running tasks after the app has changed.
func (c *Core) declareBudget(a *app) {
	if b := budget(a.id, a.want.def); b.MinRunning != a.minRunning {
		a.minRunning = b.MinRunning
		c.effect(SetBudget{b})
	}
}
