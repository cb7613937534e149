package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// A grant holds the fields that an offer for a demand has in addition to a plain offer.
type grant struct {
	*planner.Grant
	id    offer.DemandID
	units []int
	first uint64 // the grants of one decision have consecutive offer numbers, from this one
}

// pendingOffers are the offers of this Step for one framework.
type pendingOffers struct {
	framework uint32
	offers    []offer.Offer
}

// offerGrants makes the offers of one decision.
func (c *Core) offerGrants(grants []*planner.Grant) {
	p, fn, first := &c.planner, grants[0].Framework, c.nextOffer+1
	f := c.frameworks.mut(fn)
	made := make([]offer.Offer, len(grants))
	for i, g := range grants {
		s := c.slaves.mut(g.Slave)
		a := allocator.Allotment{Framework: f.info.ID, Role: g.Role, Slave: s.info.ID, Resources: g.Resources}
		made[i] = c.makeOffer(fn, f, g.Slave, s, &a, &grant{g, g.Demand, g.Units, first})
	}
	c.counts.grants += uint64(len(grants))
	if c.cfg.OfferTimeout > 0 {
		c.timers.set(timerGrant, first, c.in(grants[0].Patience))
	}
	switch n := len(p.pending) - 1; {
	case grants[0].Gang: // in one message, whatever its size
		c.sendToFramework(f, &message.Offers{Offers: made})
	case n >= 0 && p.pending[n].framework == fn:
		p.pending[n].offers = append(p.pending[n].offers, made...)
	default:
		p.pending = append(p.pending, pendingOffers{fn, made})
	}
}

// sendGrants sends the grants of this Step.
func (c *Core) sendGrants() {
	p := &c.planner
	for _, one := range p.pending {
		for part := range splitBySize(one.offers, c.cfg.MaxLaunchBytes, message.SizeOfOffer) {
			c.sendToFramework(c.frameworks.mut(one.framework), &message.Offers{Offers: part})
		}
	}
	clear(p.pending)
	p.pending = p.pending[:0]
}

func (c *Core) takeGrant(o *outstanding) { c.planner.GrantEnded(o.grant.Grant) }

func (c *Core) grantReturned(o *outstanding) { c.planner.GrantReturned(o.grant.Grant) }

func (c *Core) grantUnused(o *outstanding, filter time.Duration, timedOut bool) {
	c.planner.GrantUnused(o.grant.Grant, filter, timedOut)
}

// settleGrants ends an accept that names grants. One without operations declines them.
func (c *Core) settleGrants(r *acceptState, list []*outstanding, operated bool, filter time.Duration) {
	used := r.changed || !r.left.Equal(r.offered)
	for _, o := range list {
		switch {
		case o.grant == nil:
			continue
		case used:
			c.planner.GrantUsed(o.grant.Grant)
		default:
			c.grantUnused(o, filter, false)
		}
		if !operated {
			c.grantReturned(o)
		} else if waited, served := c.planner.GrantAccepted(o.grant.Grant); served {
			c.counts.served++
			c.counts.waited += waited.Seconds()
		}
	}
}

// withGrantDefaults returns an accept's operations with what its grants imply for their tasks: the
// demand's priority and gang where a task names none, and the end that backfill relied on. An
// accept that mixes demands, or grants and plain offers, does not say which task belongs to which
// demand, and stays as it is; see checkMixedAccept.
func (c *Core) withGrantDefaults(list []*outstanding, ops []offer.Operation) []offer.Operation {
	if !forOneDemand(list) || !slices.ContainsFunc(list, func(o *outstanding) bool { return o.grant.Binds() }) {
		return ops
	}
	gang := string(c.offerID(list[0].grant.first))
	return withTasks(ops, func(t *offer.Task) {
		for _, o := range list {
			c.planner.Bind(o.grant.Grant, t)
		}
		if t.Gang == "" && list[0].grant.Gang {
			t.Gang = gang
		}
	})
}
