package marathoncore

import (
	"math"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// upgradeCapacity returns the fewest healthy instances and the most instances that an upgrade of n
// may have. If they are equal, it allows one more so that the upgrade can proceed.
func upgradeCapacity(n int, s spec.UpgradeStrategy) (least, most int) {
	const exact = 1e-9 // 10*0.7 is a little more than 7
	least = int(math.Ceil(float64(n)*s.MinimumHealthCapacity - exact))
	most = int(math.Floor(float64(n)*(1+s.MaximumOverCapacity) + exact))
	if least == most {
		most++
	}
	return least, most
}

// upgradeBounds is upgradeCapacity for a definition, tightened for resident apps.
func upgradeBounds(def *spec.App) (least, most int) {
	least, most = upgradeCapacity(def.Instances, def.UpgradeStrategy)
	if def.Resident() { // a new instance needs the volumes of an old one
		most = min(most, max(def.Instances, 1))
		least = min(least, most-1)
	}
	return least, most
}

// outgoing has the classes of the instances that an upgrade replaces.
const outgoing = stale | evacuating

// stepRollingUpgrade replaces old instances, and those on draining slaves, with new ones. Old ones
// are killed as soon as enough are available without them, and new ones start as soon as there is
// room.
func (c *Core) stepRollingUpgrade(a *app, n int) (more bool) {
	least, most := upgradeBounds(a.want.def)
	most += a.lingering()
	keep := max(0, least-a.count(available, outgoing)) // that many old ones are still needed

	// On trial, the new ones cannot be counted on yet.
	if a.onTrial() {
		c.startSuccessors(a, least, most)
		keep = max(keep, a.oldToKeep(least))
	} else {
		c.startSuccessors(a, keep, most)
	}

	upgraded := a.count(0, outgoing|terminating|inactive)
	if old := a.count(0, terminating|inactive) - upgraded; old > keep {
		c.retireOutgoing(a, old-keep, least)
	}
	if upgraded > n {
		c.killSurplus(a, upgraded-n, terminating|inactive|outgoing)
	}
	// Terminating instances count against the capacity until they have ended.
	if room := min(n-upgraded, most-a.count(0, inactive)); room > 0 {
		return c.startInstances(a, room)
	}
	return false
}

// retireOutgoing kills up to n outgoing instances, and leaves least instances available.
func (c *Core) retireOutgoing(a *app, n, least int) {
	isOutgoing := func(i *instance) bool { return i.class&(terminating|inactive) == 0 && i.class&outgoing != 0 }
	isExpendable := func(i *instance) bool { return isOutgoing(i) && !i.holdsMinimum() }
	eligible := isOutgoing
	if a.failing() && len(a.instancesWhere(isExpendable)) > 0 { // or a starting successor would go before a drained instance
		eligible = isExpendable
	}

	victims := c.chooseOutgoing(a, n, func(i *instance) bool {
		return eligible(i) && !i.availabilityUnknown() && !i.strandedBy(a.want.def)
	})
	for _, i := range victims {
		if i.class&available != 0 && a.count(available, 0) <= least {
			break
		}
		c.retire(i)
	}
}

// chooseOutgoing is chooseVictims for outgoing instances. In limited room an upgrade kills them one by
// one, so it sorts them only once for as long as their age alone decides.
func (c *Core) chooseOutgoing(a *app, n int, may func(*instance) bool) (victims []*instance) {
	old := a.count(0, terminating|inactive) - a.count(0, outgoing|terminating|inactive)
	allServe := old == a.counts[stale|available]
	placesMatter := a.overlaps || a.zones.rules != nil
	if !allServe || placesMatter || a.onTrial() {
		return c.chooseVictims(a, n, may)
	}

	serves := func(i *instance) bool { return i.class == stale|available && c.instances[i.id] == i }
	if a.killOrder == nil {
		a.killOrder = c.chooseVictims(a, old, serves)
	}
	for len(a.killOrder) > 0 && !serves(a.killOrder[0]) {
		a.killOrder = a.killOrder[1:]
	}

	for _, i := range a.killOrder {
		if len(victims) == n {
			break
		}
		if serves(i) && may(i) {
			victims = append(victims, i)
		}
	}
	return victims
}
