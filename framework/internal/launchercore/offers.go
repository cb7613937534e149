package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxOffers bounds the gathered offers. Further ones are declined.
const maxOffers = 200_000

// An offerPool holds the gathered plain offers, in one slot for each slave and role.
type offerPool struct {
	slots   map[slotKey]*slot
	list    []*slot // in the order in which they came
	byOffer map[offer.OfferID]*slot
	due     time.Time // when they are matched; zero: not yet, or nothing to match
}

type slotKey struct {
	slave offer.SlaveID
	role  string
}

// A slot merges the offers of one slave in one role, and lists the tasks to be launched on them.
type slot struct {
	slotKey
	pos       int  // in the run's roleIndex
	rescinded bool // rescinded during a run
	held      bool // held for an incomplete group
	ordered   bool // it is in roleIndex.byScore
	remainder      // searches read mostly this and the fields above

	score            int64 // its key in roleIndex.byScore
	offers           []offer.OfferID
	demand           offer.DemandID // of a grant, which is in neither the pool nor a run
	host             string
	address          string
	attributes       []offer.Attribute
	domain           offer.Domain
	executors        []offer.ExecutorID
	build            string
	tier             uint8
	loan             bool // of a grant: its cpus and mem are borrowed
	support          offer.Support
	workerOf, worker *offer.Executor   // the last warm call's executor, as submitted and as launched
	reserved         []taskReservation // reserved for resident tasks; not part of the remainder
	cleared          []taskReservation // the reservations that are to be released
	launches         []launch
	weight           int // of launches; see maxAcceptBytes
}

// A launch is a member with the resources that it gets.
type launch struct {
	m *member
	*allocation
}

// An allocation is the part of a slot that a task gets. It is immutable, so tasks with equal
// allocations share one.
type allocation struct {
	found resource.Resources
	ports resource.Ranges // the ports in found that were requested by count

	fromReservation bool               // found comes from the task's reservation, except for rest
	rest            resource.Resources // set only with fromReservation
	resize          []offer.Operation  // that make the reservation fit first
	sizesKept       string             // why the volumes are not resized; empty if they are
}

// taken returns the resources that the allocation takes from the slot's remainder.
func (g *allocation) taken() resource.Resources {
	if g.fromReservation {
		return g.rest
	}
	return g.found
}

func (b *offerPool) reset() {
	b.slots, b.list, b.byOffer, b.due = map[slotKey]*slot{}, nil, map[offer.OfferID]*slot{}, time.Time{}
}

// handleOffers gathers plain offers, and declines at once those that no unit can use.
func (c *Core) handleOffers(offers []offer.Offer) {
	var unwanted []offer.OfferID
	var role *role
	for i := range offers {
		o := &offers[i]
		if o.Demand != "" {
			continue
		}
		r := c.roles[o.Role]
		if r != nil {
			r.confirmed, r.mayBeLent = true, o.GuaranteesLent
		}
		away := outOfService(o.Unavailability, c.now)
		if away && r != nil {
			r.maintenanceOffers++
		}
		if r == nil || r.idle() || away || len(c.pool.byOffer) >= maxOffers || c.pool.byOffer[o.ID] != nil {
			if r != role || r == nil {
				c.decline(role, unwanted)
				unwanted, role = nil, r
			}
			unwanted = append(unwanted, o.ID)
			continue
		}
		c.addOffer(o)
	}
	c.decline(role, unwanted)
	if len(c.pool.list) > 0 && c.pool.due.IsZero() && c.hasFresh() {
		c.pool.due = c.now.Add(max(c.cfg.Gather, 0))
	}
}

// hasFresh reports whether there are offers that no run has seen.
func (c *Core) hasFresh() bool {
	return slices.ContainsFunc(c.pool.list, func(s *slot) bool { return !s.held })
}

func (c *Core) decline(r *role, offers []offer.OfferID) {
	if len(offers) == 0 {
		return
	}
	refuse := idleRefuse
	if r != nil {
		refuse = c.refuseFor(r)
	}
	c.effect(Decline{offers, refuse})
}

// outOfService reports whether a slave's planned outage has begun and is not over.
func outOfService(u *offer.Unavailability, now time.Time) bool {
	return u != nil && !u.Start.After(now) && (u.Duration == 0 || u.Start.Add(u.Duration).After(now))
}

func newSlot(o *offer.Offer) *slot {
	return &slot{slotKey: slotKey{o.SlaveID, o.Role}, host: o.Hostname, address: o.Address, attributes: o.Attributes, domain: o.Domain,
		build: o.Build, support: o.Support, tier: o.Tier}
}

// addOffer adds an offer to the slot of its slave and role.
func (c *Core) addOffer(o *offer.Offer) {
	key := slotKey{o.SlaveID, o.Role}
	s := c.pool.slots[key]
	if s == nil || c.run != nil {
		// A run's slots must not change, so a slave may have a second slot until the run ends.
		s = newSlot(o)
		c.pool.slots[key] = s
		c.pool.list = append(c.pool.list, s)
	}
	s.offers = append(s.offers, o.ID)
	s.executors = o.Executors
	s.remainder = remainder{left: s.all().Add(s.separateReserved(o.Resources))} // the next run measures it
	s.held = false
	c.pool.byOffer[o.ID] = s
}

// handleRescinded removes the slots of rescinded offers, and declines their other offers.
func (c *Core) handleRescinded(offers []offer.OfferID) {
	for _, id := range offers {
		s := c.pool.byOffer[id]
		if s == nil {
			continue
		}
		// A slot does not record which resources came from which offer, so all of it is declined.
		// The master offers the rest again.
		s.rescinded = true
		for _, other := range s.offers {
			delete(c.pool.byOffer, other)
		}
		rest := slices.DeleteFunc(slices.Clone(s.offers), func(o offer.OfferID) bool { return slices.Contains(offers, o) })
		if len(rest) > 0 {
			c.effect(Decline{rest, offer.NoFilter})
		}
		if c.run == nil {
			c.pool.remove(s)
		} else {
			c.run.removeSlot(c, s)
		}
	}
}

func (b *offerPool) remove(s *slot) {
	if b.slots[s.slotKey] == s {
		delete(b.slots, s.slotKey)
	}
	for _, id := range s.offers {
		delete(b.byOffer, id)
	}
	b.list = slices.DeleteFunc(b.list, func(x *slot) bool { return x == s })
	if len(b.list) == 0 {
		b.due = time.Time{}
	}
}
