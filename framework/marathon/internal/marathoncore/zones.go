package marathoncore

import (
	"maps"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// If GROUP_BY counted an instance that only waits for its replacement, the app would be uneven once
// that instance has gone. So upgrades and drains spread the instances that stay. Beside a full zone
// that can block them, and the app falls back on counting all.

const (
	// groupReturnsWithin is how long instances wait for the one group that GROUP_BY:N lacks.
	groupReturnsWithin = time.Minute
	// drainedGroupReturnsWithin replaces it in a drain. It ends before the fallback begins.
	drainedGroupReturnsWithin = 5 * time.Second
	// zoneInterval is how often these waits are reviewed.
	zoneInterval = time.Second
)

// A zoneState is what keeps an app spread. It is not stored.
type zoneState struct {
	rules    *zoneRules     // of the wanted version; nil if none of this applies
	fallback bool           // GROUP_BY counts outgoing instances, and expects no group
	groups   map[string]int // as last declared with Regroup
	timer    *timer         // set while one of the waits runs

	progress   upgradeProgress
	progressAt time.Time

	lacksGroupSince time.Time // since when instances wait while one group is missing; zero otherwise
	withoutGroup    bool      // that wait is over, until the group returns

	uneven unevenness
}

func (z *zoneState) retarget(def *spec.App, now time.Time) {
	z.rules = zoneRulesOf(def)
	z.fallback = false
	z.progressAt = now
}

func (a *app) keepsSpread() bool { return a.zones.rules != nil && !a.zones.fallback }

// replacesInstances reports whether an app is being upgraded or drained.
func (a *app) replacesInstances() bool {
	return a.mode == restarting || a.count(evacuating, terminating) > 0
}

// leavesItsGroup reports whether GROUP_BY ignores an instance because it is being replaced.
func (i *instance) leavesItsGroup() bool {
	upgraded := i.class&stale != 0 && i.app.mode == restarting
	drained := i.class&evacuating != 0
	return (upgraded || drained) && i.app.keepsSpread()
}

// dependsOnSlaves reports whether a change of the slaves needs a reconciliation at once.
func (a *app) dependsOnSlaves() bool {
	return a.waiting > 0 || a.mode == restarting || a.zones.withoutGroup
}

// reconcileZones follows every change of an app, before any instance is started.
func (c *Core) reconcileZones(a *app) {
	z := &a.zones
	c.watchStall(a)
	c.watchMissingGroup(a)
	c.declareGroups(a)
	c.watchSpread(a)

	mayFallBack := a.waiting > 0 && a.keepsSpread() && a.replacesInstances()
	awaitsGroup := !z.lacksGroupSince.IsZero() && !z.withoutGroup
	if !mayFallBack && !awaitsGroup {
		c.stopTimer(z.timer)
		z.timer = nil
	} else if z.timer == nil {
		z.timer = c.setTimer(c.now.Add(zoneInterval), func() {
			z.timer = nil
			c.markDirty(a)
		})
	}
}

// watchStall begins the fallback once an upgrade or a drain has been blocked for blockedAfter, and ends
// it when the app is complete.
func (c *Core) watchStall(a *app) {
	z := &a.zones
	if z.rules == nil {
		return
	}
	replacing := a.replacesInstances()
	progress := upgradeProgress{waiting: a.waiting, old: a.count(stale, 0), newAvailable: a.count(available, outgoing)}
	if progress != z.progress || !replacing {
		z.progress, z.progressAt = progress, c.now
	}

	stalled := a.waiting > 0 && c.now.Sub(z.progressAt) >= blockedAfter
	switch {
	case !replacing && a.waiting == 0:
		c.setFallback(a, false)
	case stalled && !c.slavesMayReturn() && !a.freesPlacesSoon():
		c.setFallback(a, true)
	}
}

// freesPlacesSoon reports whether an upgrade is stopping an old instance, or will once a new one is up.
func (a *app) freesPlacesSoon() bool {
	if a.mode != restarting || a.count(stale, inactive) == 0 {
		return false
	}
	return a.trialRuns() || len(a.instancesWhere(func(i *instance) bool {
		starting := i.class == 0 && !i.waits
		return (starting || i.terminating) && !unreachable(i.state)
	})) > 0
}

func (c *Core) setFallback(a *app, fallback bool) {
	if a.zones.rules == nil || a.zones.fallback == fallback {
		return
	}
	a.zones.fallback = fallback
	for _, i := range a.instances.Values() {
		c.declareDiscount(i)
	}
	c.declareGroups(a)
}

// watchMissingGroup decides whether GROUP_BY:N does without one group. Only the time in which the group
// is missing counts, since an instance may also wait for quota.
func (c *Core) watchMissingGroup(a *app) {
	z := &a.zones
	matters := z.rules != nil && (a.waiting > 0 || z.withoutGroup)
	if !matters || !c.mayDoWithoutGroup(a) {
		z.lacksGroupSince = time.Time{}
		z.withoutGroup = false
		return
	}
	if z.lacksGroupSince.IsZero() {
		z.lacksGroupSince = c.now
	}

	limit := groupReturnsWithin
	if a.count(evacuating, 0) > 0 {
		limit = drainedGroupReturnsWithin
	}
	if c.now.Sub(z.lacksGroupSince) >= limit && !c.slavesMayReturn() {
		z.withoutGroup = true
	}
}

// mayDoWithoutGroup is false for an app that was never fully available: its zones may still be starting.
func (c *Core) mayDoWithoutGroup(a *app) bool {
	for _, by := range a.zones.rules.groupBy {
		if c.lacksOneGroup(a, by) {
			return a.lastAvailable(a.want.at) != nil
		}
	}
	return false
}

func (c *Core) lacksOneGroup(a *app, by fieldRule) bool {
	return by.number > 1 && c.slaves.countGroups(a.zones.rules, by) == by.number-1
}

// declareGroups tells the launcher how many groups to use, if that has changed.
func (c *Core) declareGroups(a *app) {
	z := &a.zones
	var groups map[string]int
	if z.rules != nil {
		groups = map[string]int{}
		for _, by := range z.rules.groupBy {
			if n := c.expectedGroups(a, by); n > 0 {
				groups[by.field] = n
			}
		}
	}

	if !maps.Equal(groups, z.groups) {
		z.groups = groups
		c.effect(Regroup{Set: a.id, Groups: groups})
	}
}

// expectedGroups returns 0 to leave a GROUP_BY as it is. A plain one expects groups only in an upgrade:
// a drain does not wait for ever, so waiting for a group could take the app below its minimum.
func (c *Core) expectedGroups(a *app, by fieldRule) int {
	z := &a.zones
	switch {
	case z.withoutGroup && c.lacksOneGroup(a, by):
		return by.number - 1
	case by.number > 0, z.fallback, a.mode != restarting:
		return 0
	case len(c.slaves.usable) > 0:
		return c.slaves.countGroups(z.rules, by)
	}

	onUsableSlaves := a.instancesWhere(func(i *instance) bool {
		return i.placed() && i.class&evacuating == 0 && !unreachable(i.state)
	})
	return len(by.countInstances(onUsableSlaves))
}
