package core

import "time"

// A role's offers: whether they are wanted, and what the master was told of it.
type role struct {
	name    string
	waiting int // units in the queue
	wipes   int // tasks whose volumes are to be destroyed
	away    int // offers of slaves in maintenance, since the last run

	joined  bool               // it is not a configured one
	offered bool               // in this subscription, which proves that the framework is in the role
	planned bool               // the master plans for demands
	plain   int                // demands that need plain offers too
	newest  map[string]*demand // by the function that its tasks call, if any

	told       bool // the master knows
	suppressed bool
	refused    bool // offers were refused for a time since the last revive
	fresh      bool // something waits that has not seen what was refused
	revived    time.Time
	reviveAt   time.Time
}

// idle reports whether there is no use for plain offers.
func (r *role) idle() bool { return r.wipes == 0 && (r.waiting == 0 || r.planned && r.plain == 0) }

// ready says that more waits.
func (r *role) ready(n int) {
	r.waiting += n
	r.fresh = true
}

// changed says that what was refused may be good now.
func (r *role) changed() { r.fresh = true }

// renew forgets what an earlier master was told.
func (r *role) renew() { r.told, r.offered, r.refused, r.revived = false, false, false, time.Time{} }

// idleRefuse is how long offers are refused for which there is no use at all: until a revive.
const idleRefuse = 10 * time.Minute

// refuse is for how long offers of a role are not to come again.
func (c *Core) refuseFor(r *role) time.Duration {
	r.refused = true
	if r.idle() {
		return idleRefuse
	}
	return c.cfg.Refuse
}

// suppressOrRevive stops plain offers in roles that have no use for them, and revives the others.
func (c *Core) suppressOrRevive() {
	for _, r := range c.order {
		r.reviveAt = time.Time{}
		switch {
		case !c.subscribed || r.joined && !r.offered: // the master might refuse the call
		case r.idle():
			if !r.told || !r.suppressed {
				r.told, r.suppressed = true, true
				c.effect(Suppress{r.name})
			}
			r.fresh = false
		case !r.told || r.suppressed || r.refused && r.fresh:
			if at := r.revived.Add(c.cfg.ReviveEvery); r.told && !r.suppressed && !r.revived.IsZero() && at.After(c.now) {
				r.reviveAt = at
				continue
			}
			r.told, r.suppressed, r.refused, r.fresh, r.revived = true, false, false, false, c.now
			c.effect(Revive{r.name})
		}
	}
}
