package launchercore

import "time"

// A role tracks whether plain offers are wanted in one role, and whether the master knows that.
type role struct {
	name              string
	units             int // in any phase
	waiting           int // units in the queue
	wipes             int // tasks whose volumes are to be destroyed
	maintenanceOffers int // offers of slaves in maintenance, since the last run

	joined    bool // it is not a configured one
	used      bool // since the last review of joined roles
	confirmed bool // in this subscription the master has shown that the framework is in the role
	planned   bool // the master plans for demands
	plain     int  // demands that need plain offers too
	newest    map[lane]*demand

	lines    []*line
	declared int // its demands in the window

	mayBeLent bool // as its last offer said

	stateSent  bool // the master knows suppressed
	suppressed bool
	refused    bool // offers were refused for a time since the last revive
	fresh      bool // a unit waits that has not seen the declined offers
	revived    time.Time
	reviveAt   time.Time
}

// idle reports whether there is no use for plain offers.
func (r *role) idle() bool { return r.wipes == 0 && (r.waiting == 0 || r.planned && r.plain == 0) }

// addWaiting counts n more units in the queue.
func (r *role) addWaiting(n int) {
	r.waiting += n
	r.fresh = true
}

// changed notes that offers which were declined may be usable now.
func (r *role) changed() { r.fresh = true }

// resetSubscription forgets the calls that an earlier master has received.
func (r *role) resetSubscription() {
	r.stateSent, r.confirmed, r.revived = false, false, time.Time{}
	r.refused = r.refused && r.joined // filters outlast a subscription, and a Join may not clear them
}

// idleRefuse is how long offers are declined while no unit waits. A revive ends it.
const idleRefuse = 10 * time.Minute

// refuseFor returns how long a declined offer of a role is filtered, and notes that one was.
func (c *Core) refuseFor(r *role) time.Duration {
	r.refused = true
	if r.idle() {
		return idleRefuse
	}
	return c.cfg.Refuse
}

// suppressOrRevive stops plain offers in roles that have no use for them, and revives the others.
func (c *Core) suppressOrRevive() {
	joinAgain := false
	for _, r := range c.order {
		r.reviveAt = time.Time{}
		switch {
		case !c.subscribed:
		case r.joined && !r.confirmed:
			// The master might refuse a Revive, but never a Join. Each Join is a write to its log, so
			// none is sent to suppress a role again.
			if r.suppressed && !r.idle() {
				r.suppressed = false
				joinAgain = true
			}
		case r.idle():
			if !r.stateSent || !r.suppressed {
				r.stateSent, r.suppressed = true, true
				c.effect(Suppress{r.name})
			}
			r.fresh = false
		case !r.stateSent || r.suppressed || r.refused && r.fresh:
			if at := r.revived.Add(c.cfg.ReviveEvery); r.stateSent && !r.suppressed && !r.revived.IsZero() && at.After(c.now) {
				r.reviveAt = at
				continue
			}
			r.stateSent, r.suppressed, r.refused, r.fresh, r.revived = true, false, false, false, c.now
			c.effect(Revive{r.name})
		}
	}
	if joinAgain {
		c.sendJoin()
	}
}
