package launchercore

import (
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// handleGrants answers all grants among offers at once. A grant is used only for its own demand: the
// master may have backfilled it on the strength of that demand's duration.
func (c *Core) handleGrants(offers []offer.Offer) {
	var order []offer.DemandID
	var grants map[offer.DemandID][]*offer.Offer
	for i := range offers {
		o := &offers[i]
		if o.Demand == "" {
			continue
		}
		if grants == nil {
			grants = map[offer.DemandID][]*offer.Offer{}
		}
		if grants[o.Demand] == nil {
			order = append(order, o.Demand)
		}
		grants[o.Demand] = append(grants[o.Demand], o)
	}
	for _, id := range order {
		d := c.demands.byID[id]
		if d == nil { // its units were killed or placed meanwhile
			c.effect(Decline{offerIDs(grants[id]), c.cfg.Refuse})
			c.demands.withdraw = append(c.demands.withdraw, id)
			continue
		}
		d.role.confirmed = true
		c.demands.touch(d)
		if d.head.group {
			c.launchGang(d, grants[id])
		} else {
			c.launchTasks(d, grants[id])
		}
	}
}

func offerIDs(offers []*offer.Offer) (ids []offer.OfferID) {
	for _, o := range offers {
		ids = append(ids, o.ID)
	}
	return ids
}

func grantSlot(o *offer.Offer) *slot {
	s := newSlot(o)
	s.offers, s.executors, s.demand = []offer.OfferID{o.ID}, o.Executors, o.Demand
	s.remainder = remainderOf(s.separateReserved(o.Resources))
	return s
}

// launchTasks launches the oldest tasks of a demand on its grants.
func (c *Core) launchTasks(d *demand, grants []*offer.Offer) {
	slots, left := make([]*slot, len(grants)), make([]int, len(grants))
	for i, o := range grants {
		slots[i] = grantSlot(o)
		if d.isLoan(o) {
			slots[i] = loanSlot(o)
		}
		if len(o.Units) > 0 {
			left[i] = o.Units[0]
		}
	}
	// One task for each grant in turn, because under GROUP_BY a placement can make a slave
	// acceptable that was not.
	open := make([]int, len(grants))
	for i := range open {
		open[i] = i
	}
	var launched []*unit
	for progress := true; progress && d.count > 0; {
		progress = false
		next := open[:0]
		for _, i := range open {
			if left[i] > 0 && d.count > 0 && c.tryGrant(slots[i], grants[i], &d.head.first) {
				launched = append(launched, d.head)
				c.markPlaced(d.head)
				left[i]--
				progress = true
			}
			if left[i] > 0 && !slots[i].acceptFull() {
				next = append(next, i)
			}
		}
		open = next
	}
	d.inexact = d.inexact || len(open) > 0
	var unused []offer.OfferID
	for _, s := range slots {
		if len(s.launches) > 0 {
			c.accept(s)
		} else {
			unused = append(unused, s.offers...)
		}
	}
	if len(unused) > 0 {
		c.effect(Decline{unused, c.cfg.Refuse})
	}
	for _, u := range launched {
		c.recordLaunch(u)
	}
}

// launchGang launches all members of a group on its grants, or declines them all.
func (c *Core) launchGang(d *demand, grants []*offer.Offer) {
	u := d.head
	var slots []*slot
	var unfit, others []offer.OfferID
	next, placed := make([]int, len(d.shapes)), 0
	for _, o := range grants {
		s, fits := grantSlot(o), true
		for i := range min(len(o.Units), len(d.shapes)) {
			for n := 0; n < o.Units[i] && next[i] < len(d.shapes[i]) && fits; n++ {
				if fits = c.tryGrant(s, o, d.shapes[i][next[i]]); fits {
					next[i]++
					placed++
				}
			}
		}
		slots = append(slots, s)
		if fits {
			others = append(others, o.ID)
		} else {
			unfit = append(unfit, o.ID)
		}
	}
	if placed == len(u.members) {
		c.markPlaced(u)
		for _, s := range slots {
			c.accept(s)
		}
		c.recordLaunch(u)
		if c.hold.unit == u {
			c.releaseHold()
		}
		return
	}
	for _, s := range slots {
		for _, l := range s.launches {
			c.unassign(l.m)
		}
	}
	d.inexact = true
	if len(unfit) > 0 {
		c.effect(Decline{unfit, c.cfg.Refuse})
	}
	if len(others) > 0 {
		c.effect(Decline{others, offer.NoFilter})
	}
}

// tryGrant assigns a member to a grant if the slave passes its constraints and the rest suffices.
func (c *Core) tryGrant(s *slot, o *offer.Offer, m *member) bool {
	k := m.class
	if m.boundToVolumes() || s.support.Missing(k.needs) != 0 || outOfService(o.Unavailability, c.now) || !k.exact && !s.free.covers(&k.vector) {
		return false
	}
	for _, r := range k.rules {
		v, n := valueOf(r.Field, s.host, s.domain, s.attributes), 0
		var t *tally
		if r.dependsOnSet() {
			t = k.set.tallyFor(r.Field, r.Op)
			n = t.of(v.text)
		}
		if r.Field != core.FieldCPUs && !r.passes(v, n, t, k.set.grouped()) {
			return false
		}
	}
	got, ok := k.fit(s)
	if ok {
		s.remainder = c.assign(s, m, got)
	}
	return ok
}
