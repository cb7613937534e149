package marathoncore

import "github.com/meros-project/meros/offer"

// handleUnreachable starts the timers of an instance's unreachable strategy.
func (c *Core) handleUnreachable(i *instance) {
	if c.onHold() {
		return
	}
	if i.leased() {
		c.awaitLease(i)
		return
	}
	u := i.def().UnreachableStrategy
	if u.Disabled || i.unreachableTimer != nil || i.inactive {
		return
	}
	expunge := func() {
		i.unreachableTimer = nil
		c.expunge(i)
	}
	inactive, most := seconds(u.InactiveAfterSeconds), seconds(u.ExpungeAfterSeconds)
	since := c.now
	i.unreachableTimer = c.setTimer(since.Add(inactive), func() {
		switch {
		case c.mayComeBack(i):
			i.unreachableTimer = nil
			c.markReplaced(i)
		case inactive == most:
			expunge()
			return
		default:
			i.unreachableTimer = c.setTimer(since.Add(most), expunge)
		}
		i.inactive = true
		c.publishCondition(i, "UnreachableInactive")
		c.reclassify(i)
	})
}

func unreachable(s offer.State) bool { return s == offer.Unreachable || s == offer.Unknown }

// expunge forgets an instance that may still run. Should it be heard of again, it is killed.
func (c *Core) expunge(i *instance) {
	c.kill(i)
	if unreachable(i.state) && i.app.constrainedAcrossHosts() {
		id := i.id
		if i.parts != nil && i.lead() != nil {
			id = i.lead().id // it stands for the instance in constraints
		}
		c.effect(GiveUp{id})
	}
	c.publishCondition(i, "Expunged")
	c.removeInstance(i)
	c.mustCommit([]Change{{Key: instancePrefix + i.id}}, false)
}
