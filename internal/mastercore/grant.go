package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// grant is what an offer for a demand has beyond a plain one.
type grant struct {
	*batch
	units []int
}

// batch is the grants that one decision made for one demand. Their offer numbers are consecutive.
type batch struct {
	demand     *demand
	id         offer.DemandID
	first      uint64
	duration   time.Duration // the demand's at that time
	priority   int
	gang       bool
	backfilled bool // it was made on the promise that its tasks end in time
	planned    bool // resources were kept or freed for it
}

// pendingOffers are the offers of this Step for one framework.
type pendingOffers struct {
	framework uint32
	offers    []offer.Offer
}

// grantSlots offers what a fit has found. Plain offers that stand in the way are rescinded.
func (c *Core) grantSlots(d *demand, slots []slot, planned bool) {
	p, fn := &c.planner, d.client.owner.framework
	b := &batch{demand: d, id: d.id, first: c.nextOffer + 1, duration: d.duration, priority: d.priority, gang: d.gang, planned: planned}
	made := make([]offer.Offer, 0, len(slots))
	for i := range slots {
		sl := &slots[i]
		s := c.slaves.mut(sl.slave)
		c.rescindFor(d, sl.slave, sl.got.NonShared())
		ps := &p.slaves[sl.slave]
		ps.turnEnds = 0
		if ps.plan != nil && ps.plan != d.plan && !c.booked(ps, d) && !ps.surplus(nil).Contains(sl.got) {
			b.backfilled = true
		}
		a := allocator.Allotment{Framework: d.client.Framework, Role: d.client.Role, Slave: s.info.ID, Resources: sl.got}
		p.alloc.Grant(a)
		made = append(made, c.makeOffer(fn, c.frameworks.mut(fn), sl.slave, s, &a, &grant{b, sl.units}))
		out, _ := c.offers.Get(c.nextOffer)
		d.grants = append(d.grants, out.number)
		c.countGrant(out, 1)
		p.touch(sl.slave)
		p.work += costGrant
	}
	d.yielded = false
	p.grants += len(slots)
	c.counts.grants += uint64(len(slots))
	if c.cfg.OfferTimeout > 0 {
		c.timers.set(timerGrant, b.first, c.in(grantPatience))
	}
	c.recount(d)
	c.refreshSlaves()
	if d.waiting == 0 {
		c.show(d, causeGranted, 0)
	}
	if d.gang { // in one message, whatever its size
		c.toFramework(c.frameworks.mut(fn), &message.Offers{Offers: made})
		return
	}
	if n := len(p.pending) - 1; n >= 0 && p.pending[n].framework == fn {
		p.pending[n].offers = append(p.pending[n].offers, made...)
		return
	}
	p.pending = append(p.pending, pendingOffers{fn, made})
}

// sendGrants sends the grants of this Step.
func (c *Core) sendGrants() {
	p := &c.planner
	for _, one := range p.pending {
		for part := range parts(one.offers, c.cfg.MaxLaunchBytes, message.SizeOfOffer) {
			c.toFramework(c.frameworks.mut(one.framework), &message.Offers{Offers: part})
		}
	}
	clear(p.pending)
	p.pending = p.pending[:0]
}

// countGrant adds a grant's units to its demand's granted ones, or takes them off.
func (c *Core) countGrant(o *outstanding, sign int) {
	d := o.grant.demand
	for i, n := range o.grant.units[:min(len(o.grant.units), len(d.units))] {
		d.units[i].granted += sign * n
	}
	c.countSpread(o, sign)
}

func (c *Core) countSpread(o *outstanding, sign int) {
	d := o.grant.demand
	for i, n := range o.grant.units[:min(len(o.grant.units), len(d.units))] {
		for _, l := range d.units[i].spread {
			sc := &d.spread[l.index]
			value, _ := sc.subject.Value(&c.slaves.get(o.slave).info)
			sc.counts[value] += sign * n
		}
	}
}

// takeGrant is takeOffer's part for a grant: its units wait again.
func (c *Core) takeGrant(o *outstanding) {
	d := o.grant.demand
	c.planner.grants--
	c.planner.touch(o.slave)
	d.grants = drop(d.grants, o.number)
	if !d.gone {
		c.countGrant(o, -1)
		c.recount(d)
	}
}

// settleGrants ends an accept that names grants. One without operations declines them.
func (c *Core) settleGrants(r *running, list []*outstanding, operated bool, filter time.Duration) {
	used := r.changed || !r.left.Equal(r.offered)
	for _, o := range list {
		switch {
		case o.grant == nil:
			continue
		case used:
			o.grant.demand.client.owner.resetBackoff()
		default:
			c.grantUnused(o, filter, false)
		}
		if operated {
			c.grantAccepted(o)
		}
	}
}

// grantAccepted takes the units of a grant, which takeGrant has returned, off its demand.
func (c *Core) grantAccepted(o *outstanding) {
	d := o.grant.demand
	if d.gone {
		return
	}
	c.countSpread(o, 1)
	left := 0
	for i := range d.units {
		u := &d.units[i]
		if i < len(o.grant.units) {
			u.count = max(0, u.count-o.grant.units[i])
		}
		left += u.count
	}
	if left > 0 && !d.gang {
		c.recount(d)
		return
	}
	c.counts.served++
	if q, ok := c.planner.shown.Get(d.number); ok {
		c.counts.waited += c.now.Sub(q.declared).Seconds()
	}
	c.removeDemand(d)
}

// Backoff of a framework that does not use its grants. Using one resets all of it.
const (
	freeDeclines    = 8 // in a row, before the pause grows
	maxDeclinePause = 250 * time.Millisecond
	timeoutPause    = 2 * time.Second
	wastedPlanPause = 5 * time.Second
	maxPause        = 10 * time.Minute
)

// backoff doubles first n times, up to most.
func backoff(first time.Duration, n int, most time.Duration) time.Duration {
	return min(first<<min(max(n, 0), 20), most)
}

func (o *demander) resetBackoff() {
	o.declines, o.timeouts, o.wasted, o.timedOutAt, o.pausedUntil, o.noPlanUntil = 0, 0, 0, 0, 0, 0
}

// grantUnused pauses a framework that has declined a grant or let it time out, so that others get
// the resources, and keeps the slave from the demand for the time of the filter.
func (c *Core) grantUnused(o *outstanding, filter time.Duration, timedOut bool) {
	d := o.grant.demand
	if filter > 0 && !d.gone {
		if d.declined == nil {
			d.declined = map[uint32]moment{}
		}
		d.declined[o.slave] = c.in(filter)
		c.timers.set(timerPlanner, 0, c.in(filter))
	}
	owner := d.client.owner
	if owner.struck == o.grant.first || d.gone && !timedOut && !o.grant.planned {
		return
	}
	if timedOut && o.made < owner.timedOutAt { // the same stall
		return
	}
	owner.struck = o.grant.first
	pause := backoff(c.cfg.MinRefuse, owner.declines-freeDeclines, maxDeclinePause)
	if timedOut {
		pause = backoff(timeoutPause, owner.timeouts, maxPause)
		owner.timeouts, owner.timedOutAt = owner.timeouts+1, c.tick
	} else {
		owner.declines++
	}
	owner.pausedUntil = max(owner.pausedUntil, c.in(pause))
	c.timers.set(timerPlanner, 0, owner.pausedUntil)
	if o.grant.planned || timedOut {
		owner.noPlanUntil = c.in(pause + backoff(wastedPlanPause, owner.wasted, maxPause))
		owner.wasted++
		c.timers.set(timerPlanner, 0, owner.noPlanUntil)
	}
}

// underGrants returns an accept's operations with what its grants imply for their tasks: the
// demand's priority and gang where a task names none, and the duration that backfill relied on.
// An accept that mixes demands, or grants and plain offers, does not say which task is whose and
// stays as it is.
func (c *Core) underGrants(list []*outstanding, ops []offer.Operation) []offer.Operation {
	var most time.Duration
	for _, o := range list {
		if o.grant == nil || o.grant.demand != list[0].grant.demand {
			return ops
		}
		if o.grant.backfilled {
			most = max(most, o.grant.duration)
		}
	}
	b := list[0].grant.batch
	if most == 0 && b.priority == 0 && !b.gang {
		return ops
	}
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Tasks = slices.Clone(ops[i].Tasks)
		for j := range ops[i].Tasks {
			t := &ops[i].Tasks[j]
			if most > 0 && (t.MaxCompletion == 0 || t.MaxCompletion > most) {
				t.MaxCompletion = most
			}
			if t.Priority == 0 {
				t.Priority = b.priority
			}
			if t.Gang == "" && b.gang {
				t.Gang = string(c.offerID(b.first))
			}
		}
	}
	return ops
}
