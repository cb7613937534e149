package marathoncore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// An upgrade starts only its new version, so a broken release would turn each lost old instance into
// lost capacity. Such an instance therefore earns one successor of its own version. Refilling to the
// minimum instead would revive stopped apps, undo owners' kills, and restart a broken old version
// without end.

// successorPlacedWithin is how long a successor waits for a place before a new instance gives way. It
// is less than blockedAfter, when an overlap may withdraw the successor.
const successorPlacedWithin = 5 * time.Second

// uncheckedStartTime stands in for the grace period of an instance without health checks.
const uncheckedStartTime = 5 * time.Minute

// A succession decides whether an app's old instances get successors. It is not stored.
type succession struct {
	earned    []*version // one for each successor that is yet to start
	newFailed bool       // an instance of the wanted configuration has failed by its own fault
	newServed bool       // one has been available, and passed its trial if it had one
	trial     uint64     // the number of its trial; 0 until a review has seen it run
	// paused is set from the start of an overlap until the next failure or loss. A successor without
	// a place would otherwise end every overlap at once.
	paused bool
	// yielded is set from when a new instance gives way until the next failure. Another one that is still
	// starting may be the fix.
	yielded bool
}

// trackSuccession follows every change of an instance.
func (i *instance) trackSuccession() {
	if i.unhealthy() {
		i.noteFault()
	}
	if i.class&available == 0 {
		return
	}

	i.served = true
	if i.class&stale == 0 && !i.app.awaitsTrial() {
		i.app.succession.newServed = true
	}
	if i.class&evacuating == 0 { // its drain was cancelled, or its slave is back
		i.hasSuccessor = false
	}
}

// noteFault records that an instance has exited or failed a health check.
func (i *instance) noteFault() {
	if i.class&stale == 0 {
		i.app.succession.newFailed = true
		i.app.succession.paused = false
		i.app.succession.yielded = false
	}
}

// earnSuccessor records the loss of an instance, if that entitles it to a successor.
func (i *instance) earnSuccessor() {
	a := i.app
	upgrading := a.deployment != nil && i.class&stale != 0
	askedToStop := i.terminating || i.pendingKill != nil
	if !upgrading || askedToStop || i.hasSuccessor {
		return
	}

	mayHaveServed := i.served || i.adopted && !i.started.IsZero()
	if mayHaveServed && i.forgettable() && a.isProven(i.version.configVersion) {
		i.hasSuccessor = true
		a.succession.earned = append(a.succession.earned, i.version)
		a.succession.paused = false
	}
}

// earnByScaling records one successor for each instance that is added during an upgrade, of a version
// that serves. A number that came with a configuration earns none, since it may suit only that one.
func (a *app) earnByScaling(added int) {
	if added <= 0 {
		return
	}
	serving := a.instancesWhere(func(i *instance) bool {
		return i.class&(available|stale) == available|stale && i.forgettable() && a.isProven(i.version.configVersion)
	})
	if len(serving) > 0 {
		a.succession.earned = append(a.succession.earned, slices.Repeat([]*version{serving[0].version}, added)...)
	}
}

// refundSuccessor allows another try for a successor that Marathon withdraws before it has served.
func (i *instance) refundSuccessor() {
	if i.isSuccessor && !i.served && !i.terminating {
		i.app.succession.earned = append(i.app.succession.earned, i.version)
	}
}

// failing reports whether an app's upgrade has only failed so far, and may fall back on successors.
func (a *app) failing() bool {
	if !a.succession.newFailed || a.succession.newServed || a.mode != restarting {
		return false
	}
	exclusive := a.want.def.Resident() || a.want.def.LeaseSeconds > 0
	return !exclusive && !a.rollsBack()
}

// retryAlone gives the new version one start before any successor, if no instance is left. It may have
// failed only because the old one held a lock. Nothing serves, so that start ignores the backoff.
// If the start hangs, the successor follows after startAllowance, and finds the lock taken at worst.
func (c *Core) retryAlone(a *app) {
	if a.instances.Len() > 0 || !a.failing() {
		return
	}
	a.succession.newFailed = false
	a.succession.yielded = true // or a successor without a place would evict a slow start
	a.backoffUntil = time.Time{}

	config := a.want.configVersion
	c.setTimer(c.now.Add(startAllowance), func() {
		if a.want.configVersion == config {
			a.succession.newFailed = true
			c.markDirty(a)
		}
	})
}

// holdsMinimum reports whether a failing upgrade can rely on an old instance. It cannot on one that is
// leaving, or that an earlier broken release has left behind.
func (i *instance) holdsMinimum() bool {
	stays := i.class&(stale|terminating|inactive|evacuating) == stale
	return stays && (i.class&available != 0 || i.app.isProven(i.version.configVersion))
}

// startSuccessors brings the old instances of a failing upgrade back to least, as far as they have
// earned it. The app has at most most instances.
func (c *Core) startSuccessors(a *app, least, most int) {
	s := &a.succession
	failing := a.failing()
	if failing {
		for _, i := range a.instancesWhere(func(i *instance) bool { return i.class&(evacuating|inactive) != 0 }) {
			i.earnSuccessor()
		}
	}
	if len(s.earned) == 0 {
		return
	}

	// A successor that is not needed now must not make up for an owner's kill later.
	lacking := max(0, least-len(a.instancesWhere((*instance).holdsMinimum)))
	s.earned = s.earned[:min(len(s.earned), lacking)]
	if !failing || s.paused {
		return
	}

	for len(s.earned) > 0 && a.count(0, inactive) < most {
		c.startSuccessor(a, s.earned[0])
		s.earned = s.earned[1:]
	}
	if excess := a.count(0, terminating|inactive) + len(s.earned) - most; len(s.earned) > 0 && excess > 0 {
		for _, i := range c.chooseVictims(a, excess, func(i *instance) bool { return i.mayGiveWay() && !i.inactive }) {
			c.terminateInstance(i)
		}
	}
}

// startSuccessor ignores the app's backoff, which the new version has caused.
func (c *Core) startSuccessor(a *app, v *version) {
	c.setOverlap(a, false) // or constraints would let it join another old instance
	c.setFallback(a, true)
	if a.waitingSince.IsZero() {
		a.waitingSince = c.now
	}

	i := c.addInstance(c.newInstanceID(a), a, v)
	i.isSuccessor = true
	c.launchInstance(i)
	c.watchSuccessor(i, map[offer.SlaveID]bool{})
}

// mayGiveWay reports whether an instance is new, and known to serve nobody.
func (i *instance) mayGiveWay() bool {
	return i.class&(outgoing|available|terminating) == 0 && !i.availabilityUnknown()
}

// watchSuccessor frees places for as long as a successor waits. Freed has the slaves that were tried.
func (c *Core) watchSuccessor(i *instance, freed map[offer.SlaveID]bool) {
	c.setTimer(c.now.Add(successorPlacedWithin), func() {
		if !i.waits || i.terminating {
			return
		}
		if i.app.failing() && !c.disconnected {
			c.freePlace(i.app, freed)
		}
		c.watchSuccessor(i, freed)
	})
}

// freePlace kills a new instance whose resources or constraints may keep a successor waiting. The cause
// may be another, so each slave is tried once. Only the first victim after a failure may still be starting.
func (c *Core) freePlace(a *app, freed map[offer.SlaveID]bool) {
	isProtected := func(i *instance) bool {
		mayStillStart := c.now.Sub(i.since) < cmp.Or(i.gracePeriod(), uncheckedStartTime)
		return len(freed) > 0 || a.succession.yielded && mayStillStart
	}
	candidates := c.chooseVictims(a, a.instances.Len(), func(i *instance) bool {
		holdsPlace := i.placed() && !unreachable(i.state) && !freed[i.at.Slave]
		return holdsPlace && i.mayGiveWay() && (!isProtected(i) || i.unhealthy())
	})
	if len(candidates) == 0 {
		return
	}

	hasOld := map[offer.SlaveID]bool{}
	for _, i := range a.instancesWhere((*instance).holdsMinimum) {
		hasOld[i.at.Slave] = true
	}
	alone := slices.IndexFunc(candidates, func(i *instance) bool { return !hasOld[i.at.Slave] })
	victim := candidates[max(alone, 0)]
	freed[victim.at.Slave] = true
	a.succession.yielded = true
	c.terminateInstance(victim)

	// New instances that have waited longer would take the place first.
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.waits && i.mayGiveWay() }) {
		c.terminateInstance(i)
	}
}
