package mastercore

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// outstanding is an offer that is not answered yet. It does not change once made.
type outstanding struct {
	number    uint64
	id        offer.OfferID
	framework uint32
	slave     uint32
	role      string
	resources resource.Resources
	made      moment
	expires   moment // zero: never
	grant     *grant // nil for a plain offer
}

func (c *Core) offerID(n uint64) offer.OfferID {
	var room [48]byte
	id := strconv.AppendUint(append(room[:0], "o-"...), c.cfg.Reign, 10)
	return offer.OfferID(strconv.AppendUint(append(id, '-'), n, 10))
}

// offerOf finds an outstanding offer. Ids of other reigns are not found, so an offer of a deposed
// leader cannot be used.
func (c *Core) offerOf(id offer.OfferID) *outstanding {
	reign, number, ok := strings.Cut(strings.TrimPrefix(string(id), "o-"), "-")
	if !ok || len(number) > 20 || reign != utoa(c.cfg.Reign) {
		return nil
	}
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return nil
	}
	o, _ := c.offers.Get(n)
	if o == nil || o.id != id {
		return nil
	}
	return o
}

// allocate asks the allocator for what is to be offered now, and offers it.
func (c *Core) allocate() {
	c.checkQuotaHold()
	c.flushRecoveries()
	defer c.watchOffers()
	if !c.runPlanner() {
		return
	}
	due := c.cfg.Allocator.Deadline()
	if due.IsZero() || due.After(c.now) {
		return
	}
	c.counts.allocations++
	c.allotments = c.cfg.Allocator.Run(c.now, c.allotments[:0])
	c.offerAllotments()
}

// offerAllotments makes plain offers of Core.allotments.
func (c *Core) offerAllotments() {
	if len(c.allotments) == 0 {
		return
	}
	var order []uint32
	batches := map[uint32][]offer.Offer{} // looked up by order, never ranged over
	sizes := map[offer.FrameworkID]int{}  // likewise; an offer is too large to be copied each time that its batch grows
	for i := range c.allotments {
		sizes[c.allotments[i].Framework]++
	}
	for i := range c.allotments {
		a := &c.allotments[i]
		fn, f, ok := c.frameworkOf(a.Framework)
		sn, s, known := c.slaveOf(a.Slave)
		usable := ok && known && f.conn != 0 && s.offerable() && len(a.Resources) > 0
		if usable && s.unfit() { // it offers only its volumes
			usable = c.trimToVolumes(a)
		}
		if usable && c.planner.Claimed(a.Role, a.Resources) {
			// A framework that did not see its volumes would create empty ones.
			usable = c.trimToVolumes(a) && !c.planner.Claimed(a.Role, a.Resources)
		}
		if !usable {
			c.markAnswered(a.Framework, a.Role, a.Slave)
			c.apply(allocator.Recovered{Allotment: *a, Refuse: time.Second})
			continue
		}
		if len(f.offers) >= c.cfg.MaxOffers {
			c.note(Note{Event: "offer withheld", Framework: a.Framework, Slave: a.Slave, Reason: offer.ReasonLimitReached})
			c.markAnswered(a.Framework, a.Role, a.Slave)
			c.apply(allocator.Recovered{Allotment: *a, Refuse: offer.DefaultRefuse})
			continue
		}
		if batches[fn] == nil {
			order = append(order, fn)
			batches[fn] = make([]offer.Offer, 0, sizes[a.Framework])
		}
		batches[fn] = append(batches[fn], c.makeOffer(fn, f, sn, s, a, nil))
		c.plainOffered(sn)
	}
	clear(c.allotments)
	for _, fn := range order {
		f := c.frameworks.mut(fn)
		for part := range splitBySize(batches[fn], c.cfg.MaxLaunchBytes, message.SizeOfOffer) {
			c.sendToFramework(f, &message.Offers{Offers: part})
		}
	}
}

func (c *Core) makeOffer(fn uint32, f *framework, sn uint32, s *slave, a *allocator.Allotment, g *grant) offer.Offer {
	c.nextOffer++
	o := &outstanding{number: c.nextOffer, id: c.offerID(c.nextOffer), framework: fn, slave: sn, role: a.Role, resources: a.Resources,
		made: c.tick, grant: g}
	if c.cfg.OfferTimeout > 0 {
		o.expires = c.in(c.cfg.OfferTimeout)
	}
	c.offers.Set(o.number, o)
	f.offers = append(f.offers, o.number)
	if f.unansweredSince == 0 {
		f.unansweredSince = c.tick
	}
	s.offers = append(s.offers, o.number)
	var executors []offer.ExecutorID
	for i := range s.executors {
		if s.executors[i].framework == fn {
			executors = append(executors, s.executors[i].id)
		}
	}
	made := offer.Offer{ID: o.id, FrameworkID: f.info.ID, SlaveID: s.info.ID, Hostname: s.info.Hostname, Address: s.info.Address, Role: a.Role,
		Resources: a.Resources, Attributes: s.info.Attributes, Domain: s.info.Domain, Executors: executors, Unavailability: s.unavailability(),
		Build: s.build(), OldSlave: !s.supports(message.FeatureFiles), Support: c.supportFor(s, &f.info),
		CanRelabel: s.supports(message.FeatureRelabel), GuaranteesLent: c.planner.preemptingRoles > 0,
		Tier: s.tierFor(a.Role, c.cfg.Allocator)}
	if g != nil {
		made.Demand, made.Units = g.id, g.units
	}
	return made
}

// tierFor returns offer.Offer.Tier.
func (s *slave) tierFor(role string, a allocator.Allocator) uint8 {
	tiered, ok := a.(interface{ Tiers() allocator.Tiers })
	if !ok || tiered.Tiers() == nil {
		return 0
	}
	return uint8(min(max(tiered.Tiers().Tier(role, s.info.Attributes), 0), allocator.MaxTier))
}

// takeOffer removes an outstanding offer and reports it answered. The caller must use or recover
// its resources.
func (c *Core) takeOffer(o *outstanding) {
	c.offers.Delete(o.number)
	f, s := c.frameworks.mut(o.framework), c.slaves.mut(o.slave)
	if o.grant == nil {
		c.markAnswered(f.info.ID, o.role, s.info.ID)
	} else {
		c.takeGrant(o)
	}
	f.offers = removeSorted(f.offers, o.number)
	s.offers = removeSorted(s.offers, o.number)
}

// markAnswered tells the allocator that an offer is not outstanding any more.
func (c *Core) markAnswered(framework offer.FrameworkID, role string, slave offer.SlaveID) {
	c.apply(allocator.Answered{Framework: framework, Role: role, Slave: slave})
}

// removeSorted removes n from an ascending list by shifting the shorter side. A framework may hold
// an offer from every slave, and usually answers the oldest first.
func removeSorted(list []uint64, n uint64) []uint64 {
	i, found := slices.BinarySearch(list, n)
	switch {
	case !found:
		return list
	case i < len(list)/2:
		copy(list[1:], list[:i])
		return list[1:]
	}
	return slices.Delete(list, i, i+1)
}

// recoverOffer removes an offer and returns its resources to the allocator.
func (c *Core) recoverOffer(o *outstanding, refuse time.Duration) {
	c.takeOffer(o)
	if o.grant != nil {
		refuse = 0 // filters are for plain offers
		c.grantReturned(o)
	}
	c.recover(c.slaves.mut(o.slave), o.framework, o.role, o.resources, refuse)
}

// rescind recovers offers and sends each affected framework one Rescind.
func (c *Core) rescind(numbers []uint64, reason offer.Reason) {
	var order []uint32
	ids := map[uint32][]offer.OfferID{} // looked up by order, never ranged over
	for _, n := range slices.Clone(numbers) {
		o, ok := c.offers.Get(n)
		if !ok {
			continue
		}
		if ids[o.framework] == nil {
			order = append(order, o.framework)
		}
		ids[o.framework] = append(ids[o.framework], o.id)
		c.counts.rescinded++
		refuse := time.Duration(0)
		if reason == offer.ReasonOfferTimeout { // long enough that others get a turn even if several frameworks do not answer
			refuse = offer.DefaultRefuse
			if since := c.frameworks.get(o.framework).unansweredSince; since != 0 {
				refuse = max(refuse, time.Duration(c.tick-since))
			}
			if o.grant != nil {
				c.grantUnused(o, 0, true)
			}
		}
		c.recoverOffer(o, refuse)
	}
	for _, fn := range order {
		if f := c.frameworks.mut(fn); f.conn != 0 {
			c.sendToFramework(f, &message.Rescind{Offers: ids[fn]})
			c.note(Note{Event: "offers rescinded", Framework: f.info.ID, Reason: reason})
		}
	}
}

func (c *Core) rescindSlave(s *slave) {
	if len(s.offers) > 0 {
		c.rescind(s.offers, offer.ReasonNone)
	}
}

// rescindRole rescinds what is offered to a role or one below it, and reports whether anything was.
func (c *Core) rescindRole(role string) bool {
	var numbers []uint64
	c.offers.Scan(func(n uint64, o *outstanding) bool {
		if o.role == role || resource.IsDescendant(o.role, role) {
			numbers = append(numbers, n)
		}
		return true
	})
	c.rescind(numbers, offer.ReasonNone)
	return len(numbers) > 0
}

// rescindRoles rescinds what is offered to a framework in roles that it has left.
func (c *Core) rescindRoles(f *framework) {
	var numbers []uint64
	for _, n := range f.offers {
		if o, _ := c.offers.Get(n); !slices.Contains(f.info.Roles, o.role) {
			numbers = append(numbers, n)
		}
	}
	c.rescind(numbers, offer.ReasonNone)
}

// recoverOffers recovers all offers of a framework without rescinding them, because its connection
// is gone or was replaced.
func (c *Core) recoverOffers(f *framework) {
	c.dropDemands(f, nil)
	c.returnInverse(f)
	numbers := f.offers
	f.offers, f.unansweredSince = nil, 0
	for _, n := range numbers {
		if o, ok := c.offers.Get(n); ok {
			c.recoverOffer(o, 0)
		}
	}
}

// expireOffers rescinds offers that were not answered in time. All have the same time, so the
// oldest expire first.
func (c *Core) expireOffers() {
	var late []uint64
	c.offers.Scan(func(n uint64, o *outstanding) bool {
		if o.expires == 0 || o.expires > c.tick || len(late) >= maxTimers {
			return false
		}
		late = append(late, n)
		return true
	})
	if len(late) > 0 {
		c.rescind(late, offer.ReasonOfferTimeout)
	}
}

// decline gives offers back with a filter. Unknown ones are ignored: they were rescinded on the way.
func (c *Core) decline(n uint32, f *framework, m *message.Decline) {
	foreign := 0
	for _, id := range m.Offers {
		o := c.offerOf(id)
		switch {
		case o == nil:
		case o.framework != n:
			foreign++
		default:
			c.counts.declined++
			if o.grant != nil {
				c.grantUnused(o, m.Filter.Duration(), false)
			}
			c.recoverOffer(o, max(m.Filter.Duration(), c.cfg.MinRefuse))
		}
	}
	if foreign > 0 {
		c.refuse(f, offer.ReasonInvalidOffers, "decline: "+strconv.Itoa(foreign)+" offers are another framework's")
	}
}
