package core

import (
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// budget derives an app's disruption budget: preemption and drains leave as many healthy instances
// as an upgrade does. The master counts tasks, so a pod counts once for each container.
func budget(id string, def *spec.App) offer.Budget {
	if def == nil {
		return offer.Budget{Name: id}
	}
	least, _ := bounds(def.Instances, def.UpgradeStrategy)
	if def.Pod != nil {
		least *= len(def.Pod.Containers)
	}
	return offer.Budget{Name: id, MinRunning: min(least, offer.MaxUnitCount)}
}

// declareBudget updates the budget of an app's running tasks after the app has changed.
func (c *Core) declareBudget(a *app) {
	if b := budget(a.id, a.want.def); b.MinRunning != a.minRunning {
		a.minRunning = b.MinRunning
		c.effect(SetBudget{b})
	}
}
