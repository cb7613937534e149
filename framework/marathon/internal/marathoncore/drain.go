package marathoncore

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// setDraining marks the instances on a slave to be replaced elsewhere, or lets them stay.
func (c *Core) setDraining(slave offer.SlaveID, draining bool) {
	if !c.drains.Set(slave, draining) {
		return
	}
	for _, i := range c.bySlave[slave] {
		i.draining = draining
		c.reclassify(i)
	}
}

// setPlace changes an instance's place, and keeps Core.bySlave up to date.
func (c *Core) setPlace(i *instance, at core.Placed) {
	c.dropFromSlave(i)
	i.at = at
	if at.Slave != "" {
		c.bySlave[at.Slave] = append(c.bySlave[at.Slave], i)
	}
}

func (c *Core) dropFromSlave(i *instance) {
	slave := i.at.Slave
	c.bySlave[slave] = slices.DeleteFunc(c.bySlave[slave], func(other *instance) bool { return other == i })
	if len(c.bySlave[slave]) == 0 {
		delete(c.bySlave, slave)
	}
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
	if a.mode == restarting && a.onTrial() { // the upgrade retires them, once it can do without them
		return
	}
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.class&(evacuating|terminating) == evacuating }) {
		c.retire(i)
	}
}
