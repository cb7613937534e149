package core

import (
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

// setDraining marks the instances on a slave to be replaced elsewhere, or lets them stay.
func (c *Core) setDraining(slave offer.SlaveID, draining bool) {
	if !c.drains.Set(slave, draining) {
		return
	}
	c.apps.Scan(func(_ string, a *app) bool {
		a.instances.Scan(func(_ uint64, i *instance) bool {
			if i.at.Slave == slave {
				i.draining = draining
				c.reclassify(i)
			}
			return true
		})
		return true
	})
}

// doubtDrains gives the master of a new subscription a while to confirm the known drains.
func (c *Core) doubtDrains() {
	c.stopTimer(c.drainTimer)
	if c.drains.Doubt() {
		c.drainTimer = c.setTimer(c.now.Add(recovery.DrainConfirmation), func() {
			for _, slave := range c.drains.Unconfirmed() {
				c.setDraining(slave, false)
			}
		})
	}
}

// finishEvacuation kills the instances on draining slaves once their replacements are available.
func (c *Core) finishEvacuation(a *app) {
	if a.count(evacuating, terminating) == 0 || a.count(available, evacuating) < a.target() {
		return
	}
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.class&(evacuating|terminating) == evacuating }) {
		c.retire(i)
	}
}
