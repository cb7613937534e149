package marathoncore

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// reconcileApp starts and kills instances to bring an app to its target. It reports whether work is
// left for the next Step.
func (c *Core) reconcileApp(a *app) (more bool) {
	if c.restore != nil && c.restore.waiting {
		return false
	}
	a.ceiling = c.ceilingOf(a)
	c.settleReplaced(a)
	c.reconcileVolumes(a)
	c.noteProgress(a)
	c.noteAvailableVersion(a)
	c.noteCondition(a)
	c.finishEvacuation(a)
	c.reconcileZones(a)
	n := a.target()
	if a.deployment == nil || n == 0 {
		a.succession.earned = nil
	}
	restart := a.mode == restarting && a.want.def != nil
	// Unreachable instances that are no longer needed are killed, because they may still be
	// serving.
	if (n == 0 || restart && a.upgraded()) && a.count(inactive, terminating) > 0 {
		for _, i := range a.instancesWhere(func(i *instance) bool {
			return i.class&(terminating|inactive) == inactive && (n == 0 || i.class&stale != 0)
		}) {
			c.terminateInstance(i)
		}
	}
	active := a.count(0, terminating|inactive|evacuating)
	switch {
	case restart:
		more = c.stepRollingUpgrade(a, n)
		c.watchBlockage(a)
		return more
	case active < n:
		_, most := upgradeBounds(a.want.def) // replacements for a drain stay within it
		most += a.lingering()
		if room := min(n-active-a.endingLeases(), most-a.count(0, terminating|inactive)); room > 0 {
			return c.startInstances(a, room)
		}
	case active > n:
		c.killSurplus(a, active-n, terminating|inactive|evacuating)
	}
	return false
}

// killSurplus kills n surplus instances, skipping the classes in not. Unless the app is scaled to
// zero, it kills nothing while a candidate's health is unknown after a failover: it might kill the
// only healthy instances.
func (c *Core) killSurplus(a *app, n int, not class) {
	may := func(i *instance) bool { return i.class&not == 0 }
	doubt := false
	a.instances.Scan(func(_ uint64, i *instance) bool {
		doubt = may(i) && i.availabilityUnknown()
		return !doubt
	})
	if doubt && a.target() > 0 {
		return
	}
	for _, i := range c.chooseVictims(a, n, may) {
		c.retire(i)
	}
}

// chooseVictims picks up to n of the matching instances to kill, the least valuable first.
func (c *Core) chooseVictims(a *app, n int, may func(*instance) bool) []*instance {
	all := a.instancesWhere(may)
	def := a.latest().def
	oldest := def != nil && def.KillSelection == spec.OldestFirst
	crowding := a.overlapCrowding()
	slices.SortFunc(all, func(x, y *instance) int {
		if d := cmp.Or(x.killCost()-y.killCost(), crowding[y]-crowding[x]); d != 0 {
			return d
		}
		d := cmp.Or(x.started.Compare(y.started), cmp.Compare(x.seq, y.seq))
		if oldest {
			return d
		}
		return -d
	})
	if a.mode != restarting && def != nil && n < len(all) {
		return mostCrowded(all, n, constrainedFields(def, core.GroupBy))
	}
	if a.zones.rules != nil && !a.overlaps && n < len(all) {
		return spareThinGroups(all, n, constrainedFields(a.want.def, core.GroupBy))
	}
	return all[:min(n, len(all))]
}

// killCost ranks instances by how much their loss would cost.
func (i *instance) killCost() int {
	switch {
	case unreachable(i.state):
		return 0
	case !i.placed():
		return 1
	case i.state == offer.Staging:
		return 2
	case i.state == offer.Starting:
		return 3
	case !i.healthy(), !i.ready && (!i.adopted || i.response != nil):
		return 4
	case !i.uptimeReached && i.heard:
		return 5
	case i.class&evacuating != 0, i.leftByEarlierTrial():
		return 6
	}
	return 7
}
