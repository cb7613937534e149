package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// How long a framework may hold what another one waits for.
const (
	// offerMaturity is the age from which a plain offer is rescinded for a demand.
	offerMaturity = time.Second
	// grantPatience is the age from which a grant is rescinded, and grantRecheck how often one
	// that nobody else waited for is looked at again.
	grantPatience, grantRecheck = 1500 * time.Millisecond, 500 * time.Millisecond
	// offerPatience is the age from which a plain offer is rescinded for another framework's plain
	// offer, and contentionPeriod how often that is checked.
	offerPatience, contentionPeriod = 9 * time.Second, time.Second
)

// mature reports whether a demand may have what a plain offer holds.
func (c *Core) mature(o *outstanding) bool {
	return o.grant == nil && c.cfg.OfferTimeout > 0 && c.tick >= o.made+moment(offerMaturity)
}

// rescindFor rescinds mature offers of a slave, the oldest first, until a demand may have want.
func (c *Core) rescindFor(d *demand, n uint32, want resource.Resources) {
	var numbers []uint64
	var returned resource.Resources
	for _, number := range c.slaves.get(n).offers {
		if o, _ := c.offers.Get(number); c.mature(o) && o.resources.ContainsAny(want) {
			if c.roomFor(d, n, returned).Contains(want) {
				break
			}
			numbers, returned = append(numbers, number), returned.Add(o.resources.NonShared())
		}
	}
	c.rescind(numbers, offer.ReasonOfferTimeout)
}

// rescindForQuota rescinds mature offers that use up the quota room that a demand lacks. It
// reports whether there were enough of them.
func (c *Core) rescindForQuota(d *demand, lack resource.Quantities, ofLimit bool) bool {
	var numbers []uint64
	top := topRole(d.client.Role)
	c.offers.Scan(func(n uint64, o *outstanding) bool {
		c.planner.work++
		if c.mature(o) && (!ofLimit || topRole(o.role) == top) {
			if left := lack.Sub(o.resources.Quantities()); !left.Equal(lack) {
				lack, numbers = left, append(numbers, n)
			}
		}
		return len(lack) > 0 && o.made+moment(offerMaturity) <= c.tick && len(numbers) < maxTimers
	})
	if len(lack) > 0 {
		return false
	}
	c.rescind(numbers, offer.ReasonOfferTimeout)
	c.refreshSlaves()
	return true
}

func topRole(role string) string {
	if above := resource.RoleAncestors(role); len(above) > 0 {
		return above[len(above)-1]
	}
	return role
}

func (c *Core) wanted(o *outstanding) bool {
	c.tellReturned()
	return c.planner.alloc.Wanted(allocator.Allotment{Framework: c.frameworks.get(o.framework).info.ID, Role: o.role,
		Slave: c.slaves.get(o.slave).info.ID, Resources: o.resources})
}

// grantDue rescinds what is left of a batch of grants if another framework waits.
func (c *Core) grantDue(first uint64) {
	var numbers []uint64
	contended := false
	c.offers.Ascend(first, func(n uint64, o *outstanding) bool {
		if o.grant == nil || o.grant.first != first {
			return false
		}
		numbers = append(numbers, n)
		contended = contended || c.planner.queued > o.grant.demand.client.owner.queued || c.wanted(o)
		return true
	})
	switch {
	case contended:
		c.rescind(numbers, offer.ReasonOfferTimeout)
	case len(numbers) > 0:
		c.timers.set(timerGrant, first, c.in(grantRecheck))
	}
}

// watchOffers sets the timers that outstanding plain offers need.
func (c *Core) watchOffers() {
	p := &c.planner
	if p.alloc == nil || c.cfg.OfferTimeout < 0 || c.offers.Len() == p.grants {
		return
	}
	if p.contendAt == 0 && p.alloc.Takers() > 1 {
		p.contendAt = c.in(contentionPeriod)
		c.timers.set(timerContention, 0, p.contendAt)
	}
	if p.queued == 0 {
		return
	}
	c.offers.Ascend(p.matured+1, func(n uint64, o *outstanding) bool {
		if o.grant == nil && !c.mature(o) {
			p.wake(o.made + moment(offerMaturity))
			return false
		}
		if o.grant == nil && o.made+moment(offerMaturity) > p.passedAt {
			p.again = true
		}
		p.matured = n
		return true
	})
}

// checkContention rescinds plain offers that have been held for long and that another framework
// would take. A framework that has answered none for that long gets only offerMaturity for new ones.
func (c *Core) checkContention() {
	const most = 1024 // offers for one Step
	p := &c.planner
	var late []uint64
	looked, from := 0, p.contended
	p.contendAt, p.contended = 0, 0
	c.offers.Ascend(from, func(n uint64, o *outstanding) bool {
		if looked == most {
			p.contended, p.contendAt = n, c.tick+1
			c.timers.set(timerContention, 0, p.contendAt)
			return false
		}
		looked++
		since := o.made
		if silent := c.frameworks.get(o.framework).silent; silent != 0 {
			since = min(since, silent)
		}
		if c.mature(o) && c.tick >= since+moment(offerPatience) && c.wanted(o) {
			late = append(late, n)
		}
		return o.made+moment(offerMaturity) <= c.tick
	})
	c.rescind(late, offer.ReasonOfferTimeout)
}
