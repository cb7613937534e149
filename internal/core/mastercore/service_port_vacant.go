package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// A contested port is vacant while its holder has no task but still exists, as between a crash and the
// restart. Nobody is served at it then, because the holder's clients must not reach another service.
// A service exists while its framework declares a disruption budget for it.

const (
	// crashAllowance is how long a service without a declared budget exists after a crash.
	crashAllowance = 10 * time.Minute
	// declareAllowance is how long a new leader waits for a holder's budget to be declared again.
	declareAllowance = time.Minute
	vacancyCheck     = time.Second
)

// keepVacant reports whether a claim outlasts its last instance.
func (c *Core) keepVacant(key portKey, claim *portClaim, last *listing) bool {
	if !claim.contested {
		return false
	}
	claim.keptUntil = 0
	if !c.declaresBudget(claim) && !c.endedOnPurpose(c.tasks.find(last.framework, last.endpoint.Task)) {
		claim.keptUntil = c.in(crashAllowance)
	}
	if !c.awaitsRestart(claim) {
		return false
	}
	c.addVacant(key)
	return true
}

func (c *Core) endedOnPurpose(slot uint32) bool {
	_, killed := c.killing[slot]
	evicted := c.planInfos[slot] != nil && c.planInfos[slot].evictionReason != nil
	return killed && !evicted || c.tasks.records.get(slot).latest == offer.Finished
}

func (c *Core) declaresBudget(claim *portClaim) bool {
	set := c.sets[setKey{claim.framework, true, claim.budget}]
	return set != nil && set.declared && set.minRunning > 0
}

// awaitsRestart reports whether the service of a claim without instances is expected back at its port.
func (c *Core) awaitsRestart(claim *portClaim) bool {
	for range listings(c.services.byName, claim.name) {
		return false // it runs without the port
	}
	if claim.framework == 0 { // a stored holder without a budget
		return false
	}
	f := c.frameworks.get(claim.framework)
	cannotDeclare := f.conn == 0 && claim.budget != ""
	return f.state == frameworkLive && (c.declaresBudget(claim) || cannotDeclare || c.tick < claim.keptUntil)
}

func (c *Core) addVacant(key portKey) {
	h := &c.services.holders
	if !slices.Contains(h.vacant, key) {
		h.vacant = append(h.vacant, key)
	}
	if !h.following {
		h.following = true
		c.timers.set(timerVacantPorts, 0, c.in(vacancyCheck))
	}
}

// followVacantPorts passes on the ports whose holders no longer exist.
func (c *Core) followVacantPorts() {
	h := &c.services.holders
	keys := h.vacant
	h.vacant, h.following = nil, false
	for _, key := range keys {
		c.settleVacant(key)
	}
}

// releaseReservedPorts does the same for the stored holders, once every slave is back.
func (c *Core) releaseReservedPorts() {
	for _, key := range c.services.holders.reserved {
		if claims, _ := c.services.ports.Get(key); len(claims) > 0 && claims[0].budget != "" {
			claims = slices.Clone(claims) // views share them
			claims[0].keptUntil = c.in(declareAllowance)
			c.services.ports.Set(key, claims)
		}
		c.settleVacant(key)
	}
	c.services.holders.reserved = nil
}

func (c *Core) settleVacant(key portKey) {
	claims, _ := c.services.ports.Get(key)
	if len(claims) == 0 || claims[0].instances > 0 {
		return
	}
	if c.awaitsRestart(&claims[0]) {
		c.addVacant(key)
		return
	}

	waiting := slices.Clone(claims[1:])
	if len(waiting) == 0 {
		c.services.ports.Delete(key)
	} else {
		waiting[0].contested = len(waiting) > 1
		c.services.ports.Set(key, waiting)
	}
	c.services.holders.changed = true
	c.publishPort(key.givenTo(waiting))
}
