package marathoncore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// An unreachable instance may still be serving. With the default strategy it is replaced at once,
// but killed only when a replacement is available. Until then it is inactive, and may come back.

// slaveHealthDelay is how long a returning slave gets to deliver the results of its health checks.
const slaveHealthDelay = 2 * time.Second

// shortCut is for how long an instance whose health checks time out is treated as unreachable. The
// checks may notice a cut before the master does.
const shortCut = time.Minute

// mayComeBack reports whether an unreachable instance is kept until its replacement is available.
func (c *Core) mayComeBack(i *instance) bool {
	if i.leased() {
		return false
	}
	u := i.def().UnreachableStrategy
	return i.class&(stale|terminating) == 0 && !u.Disabled && u.ExpungeAfterSeconds == 0 && mayOverlap(i.app.want.def)
}

// mayOverlap reports whether an instance of the app may run beside its replacement.
func mayOverlap(def *spec.App) bool {
	return def != nil && def.UpgradeStrategy.MaximumOverCapacity > 0 && !def.Resident()
}

// markReplaced queues an instance to be killed: first those that never served, then the oldest loss.
func (c *Core) markReplaced(i *instance) {
	a := i.app
	i.replaced, i.inactive = true, true
	if i.declared == nil && (!i.adopted || i.started.IsZero()) {
		a.replaced = slices.Insert(a.replaced, 0, i)
	} else {
		a.replaced = append(a.replaced, i)
	}
	if a.constrainedAcrossHosts() {
		c.watchPlace(i)
	}
}

// constrainedAcrossHosts reports whether an instance can keep others off more hosts than its own, as
// with rack:UNIQUE.
func (a *app) constrainedAcrossHosts() bool {
	return a.want.def != nil && slices.ContainsFunc(a.want.def.Rules(), func(k core.Constraint) bool {
		counts := k.Op == core.Unique || k.Op == core.MaxPer
		byHost := k.Field == "hostname" || k.Field == core.FieldHostname
		return counts && !byHost || k.Op == core.GroupBy || k.Op == core.Cluster && k.Value == ""
	})
}

// watchPlace expunges a replaced instance that outlasts a short cut while replacements find no place.
// Constraints count it until then, so it may be what keeps them waiting.
func (c *Core) watchPlace(i *instance) {
	c.stopTimer(i.placeTimer)
	i.placeTimer = c.setTimer(c.now.Add(shortCut), func() {
		i.placeTimer = nil
		switch {
		case !i.replaced:
		case unreachable(i.state) && i.app.waiting > 0:
			c.expunge(i)
		default:
			c.watchPlace(i)
		}
	})
}

// probeAfterReturn repeats the health checks of a replaced instance that has come back.
func (c *Core) probeAfterReturn(i *instance) {
	for _, h := range i.health {
		h.outdated, h.repeat = true, h.next == nil
		if h.next != nil {
			c.stopTimer(h.next)
			c.sendProbe(i, h)
		}
	}
	if i.slaveHealth != nil {
		c.stopTimer(i.unreachableTimer)
		i.unreachableTimer = c.setTimer(c.now.Add(slaveHealthDelay), func() {
			i.unreachableTimer = nil
			c.markDirty(i.app)
		})
	}
}

func (i *instance) healthySinceReturn() bool {
	return i.available() && i.unreachableTimer == nil && !slices.ContainsFunc(i.health, func(h *health) bool { return h.outdated })
}

// chanceToServe ranks replaced instances, from one that is unreachable to one that is back and healthy.
func (i *instance) chanceToServe() int {
	switch {
	case unreachable(i.state):
		return 0
	case i.healthySinceReturn():
		return 4
	case i.available():
		return 3
	case i.availabilityUnknown():
		return 2
	}
	return 1
}

// returnedAsOld reports whether an upgrade has begun between an instance's return and the result of its
// health checks. It may be serving, so the upgrade decides when it ends.
func (i *instance) returnedAsOld() bool {
	return i.class&(stale|terminating) == stale && i.app.target() > 0 && i.runs() && !i.unhealthy()
}

// settleReplaced kills the replaced instances that the app can do without. Those that are back and
// healthy count again, in place of replacements that are not available yet.
func (c *Core) settleReplaced(a *app) {
	if len(a.replaced) == 0 {
		return
	}
	for _, i := range slices.Clone(a.replaced) {
		switch {
		case c.mayComeBack(i):
		case i.returnedAsOld():
			c.stopTimer(i.unreachableTimer)
			i.unreachableTimer = nil
			i.replaced, i.inactive = false, false
			c.reclassify(i)
		default:
			c.expunge(i)
		}
	}
	a.replaced = slices.DeleteFunc(a.replaced, func(i *instance) bool { return !i.replaced })
	for len(a.replaced) > max(a.target()-a.count(available, stale|evacuating), 0) {
		victim := slices.MinFunc(a.replaced, func(x, y *instance) int { return x.chanceToServe() - y.chanceToServe() })
		mayBeNeeded := a.count(available, stale|evacuating) < a.target()
		if mayBeNeeded && victim.runs() && victim.availabilityUnknown() {
			break // its first probe decides
		}
		c.expunge(victim)
	}
	back := 0
	for _, i := range a.replaced {
		if i.healthySinceReturn() {
			back++
			i.replaced, i.inactive = false, false
			c.reclassify(i)
		}
	}
	a.replaced = slices.DeleteFunc(a.replaced, func(i *instance) bool { return !i.replaced })
	const leaving = stale | terminating | inactive | evacuating
	if n := min(back, a.count(0, leaving)-a.target()); n > 0 {
		c.killSurplus(a, n, leaving|available)
	}
}
