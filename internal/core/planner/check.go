package planner

import (
	"slices"

	"github.com/meros-project/meros/internal/base/invariant"
	"github.com/meros-project/meros/offer"
)

// Check verifies invariant D0: counts, queues and plans agree with demands and offers, and passes end.
// frameworks has the roles of every framework, which are nil while it is not connected.
func (p *Planner) Check(frameworks func(yield func(offer.FrameworkID, []string) bool)) error {
	var demands, queued, waiting, grants, attached int
	granted := map[*demand][]int{}
	p.cluster.Offers(0, func(o Offer) bool {
		if g := o.Grant; g != nil {
			grants++
			if granted[g.demand] == nil {
				granted[g.demand] = make([]int, len(g.demand.units))
			}
			for i, n := range g.Units[:min(len(g.Units), len(g.demand.units))] {
				granted[g.demand][i] += n
			}
		}
		return true
	})
	for id, roles := range frameworks {
		o := p.owners[id]
		if o == nil {
			continue
		}
		demands, queued = demands+len(o.list), queued+o.queued
		for i, d := range o.list {
			waiting, attached = waiting+d.waiting, attached+len(d.plans)
			_, shown := p.report.shown.Get(d.number)
			_, inQueue := slices.BinarySearchFunc(d.client.queue, d, compareDemands)
			switch {
			case !slices.Contains(roles, d.client.Role):
				return invariant.Violated("D0", "demand %s of %s outlives its connection or its role", d.id, id)
			case d.gone || int(d.index) != i || o.byID[d.id] != d || !shown || inQueue == d.parked:
				return invariant.Violated("D0", "demand %s of %s is not listed as it should be", d.id, id)
			case inQueue && d.waiting > 0 && !d.client.queued:
				return invariant.Violated("D0", "demand %s of %s waits, and its framework is not in the queue", d.id, id)
			case d.planned < 0 || d.planned > d.waiting || len(d.plans) > 0 && d.parked || len(d.plans) == 0 && d.planned != 0:
				return invariant.Violated("D0", "demand %s of %s has plans for %d of %d units", d.id, id, d.planned, d.waiting)
			}
			for j := range d.units {
				if want := granted[d]; want == nil && d.units[j].granted != 0 || want != nil && d.units[j].granted != want[j] {
					return invariant.Violated("D0", "demand %s of %s counts %d granted of unit %d, and has %v", d.id, id, d.units[j].granted, j, want)
				}
			}
		}
	}
	if demands != p.demands || demands != p.report.shown.Len() || queued != p.queued || waiting != p.waitingUnits || grants != p.grants {
		return invariant.Violated("D0", "there are %d demands, %d queued clients, %d waiting units and %d grants; counted are %d, %d, %d and %d",
			demands, queued, waiting, grants, p.demands, p.queued, p.waitingUnits, p.grants)
	}
	if p.pass.quiet > maxQuietRuns {
		return invariant.Violated("D0", "a pass has not ended in %d runs without input", p.pass.quiet)
	}
	return p.checkPlans(attached)
}

func (p *Planner) checkPlans(attached int) error {
	booked := len(p.kept.rooms)
	for _, pl := range p.plans {
		if d := pl.demand; pl.dropped || d != nil && (d.gone || !slices.Contains(d.plans, pl)) {
			return invariant.Violated("D0", "the plan for demand %s is not that demand's", pl.id)
		}
		if pl.ignored {
			return invariant.Violated("D0", "the plan for demand %s is ignored outside a trial", pl.id)
		}
		attached, booked = attached-count(pl.demand != nil), booked+len(pl.slots)
		for _, sl := range pl.slots {
			if !slices.ContainsFunc(p.slaves.at(sl.slave).bookings, func(b booking) bool { return b.plan == pl }) {
				return invariant.Violated("D0", "the plan for demand %s has a slave that is not booked for it", pl.id)
			}
		}
	}
	for _, r := range p.slaves.rows {
		booked -= len(r.value.bookings)
	}
	if attached != 0 || booked != 0 {
		return invariant.Violated("D0", "%d plans of demands and %d bookings belong to no plan", attached, -booked)
	}
	return nil
}
