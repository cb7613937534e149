package planner

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// A market sums up the open slaves that lend, as of the last pass.
type market struct {
	lenders, warming int
	largest          amounts // no slave has more left
	total            amounts
}

// An applicant is the demands of one role that may borrow and still wait, in their order.
type applicant struct {
	role    string
	demands []*demand
}

// lend grants spare to the demands that a pass has left waiting. It has a budget of work of its own,
// so that a long pass cannot starve it.
func (p *Planner) lend() {
	if len(p.lending.slaves.rows) == 0 {
		return
	}
	p.work = meter{}
	p.evictOverLimits()
	if p.lending.demands == 0 {
		return
	}
	p.refresh()
	slaves := p.surveyLenders()
	applicants := p.applicants()
	if len(applicants) == 0 {
		return
	}
	slices.SortStableFunc(slaves, func(a, b uint32) int { // the most spare memory first, which spreads the risk
		return cmp.Compare(p.lending.slaves.at(b).left()[1], p.lending.slaves.at(a).left()[1])
	})
	for len(applicants) > 0 && !p.work.exhausted() {
		i := p.leastIndebted(applicants)
		a := &applicants[i]
		if !p.lendTo(a.demands[0], slaves, len(applicants)) {
			a.demands = a.demands[1:]
		}
		if len(a.demands) == 0 {
			applicants = slices.Delete(applicants, i, i+1)
		}
	}
	p.surveyLenders()
}

// surveyLenders updates the market, and returns the slaves that have something left.
func (p *Planner) surveyLenders() (slaves []uint32) {
	var m market
	for _, r := range p.lending.slaves.rows {
		n, l := r.number, r.value
		if !l.lends || !p.slaves.at(n).open() {
			continue
		}
		m.lenders++
		m.warming += count(l.warming)
		if left := l.left(); left[0] > 0 && left[1] > 0 {
			slaves = append(slaves, n)
			m.total = m.total.plus(left, 1)
			m.largest = amounts{max(m.largest[0], left[0]), max(m.largest[1], left[1])}
		}
	}
	p.lending.market = m
	return slaves
}

func (m *market) mayServe(d *demand) bool {
	least := loanOf(d.least)
	return m.largest.covers(&least)
}

func (p *Planner) applicants() (list []applicant) {
	if p.lending.market.largest == (amounts{}) {
		return nil
	}
	p.eachClient(func(cl *client) bool {
		for _, d := range skim(&p.work, cl.queue) {
			if !d.borrows || d.waiting == 0 || !p.lending.market.mayServe(d) {
				continue
			}
			if len(list) == 0 || list[len(list)-1].role != cl.Role {
				list = append(list, applicant{role: cl.Role})
			}
			a := &list[len(list)-1]
			a.demands = append(a.demands, d)
		}
		return true
	})
	return list
}

// leastIndebted returns the applicant that has borrowed least for its weight. Roles are compared from
// the top down, so that more roles below one do not get it more.
func (p *Planner) leastIndebted(list []applicant) (best int) {
	var least []float64
	for i, a := range list {
		var debts []float64
		for _, role := range slices.Backward(lineage(a.role)) {
			borrowed := p.lending.byRole[role]
			share := p.dominantShare(borrowed.asResources().Quantities())
			debts = append(debts, share/cmp.Or(p.cluster.Role(role).Weight, resource.Units(1)).Float())
		}
		if i == 0 || slices.Compare(debts, least) < 0 {
			best, least = i, debts
		}
	}
	return best
}

// asResources returns the cpus and mem as unreserved resources.
func (a amounts) asResources() resource.Resources {
	r, _ := resource.New(resource.NewScalar(resource.CPUs, resource.Scalar(min(a[0], maxAmount))),
		resource.NewScalar(resource.Mem, resource.Scalar(min(a[1], maxAmount)))) // in range
	return r
}

// lendTo makes one decision for a demand, and reports whether it has granted anything. With rivals it
// grants only a part of the spare, so that their order is consulted again.
func (p *Planner) lendTo(d *demand, slaves []uint32, rivals int) bool {
	if d.waiting == 0 || d.parked || !p.mayGrant(d.client) {
		return false
	}
	if p.whyWaiting(d) == causeBooked && p.grantNow(d) { // no pass has looked at it
		return true
	}
	slots := p.cluster.Framework(d.client.owner.framework).OfferSlots
	if slots <= 0 || p.expectsFirmRoom(d, slots) {
		return false
	}
	most := d.waiting
	if least := loanOf(d.least); rivals > 1 {
		most = max(1, p.lending.market.total.holds(&least, offer.MaxUnitCount)/(4*rivals))
	}
	f := p.newFit(d, nil, 0, p.roomToBorrow)
	f.replacePlans(most)
	f.rooms = p.quota.loanRooms(d)
	f.maxSlots = min(slots, maxGrantSlots)
	found := f.fill(func(u *unit, yield func(uint32) bool) {
		need := loanOf(u.amounts)
		for _, n := range skim(&p.work, slaves) {
			if left := p.lending.slaves.at(n).left(); left.covers(&need) && !yield(n) {
				return
			}
		}
	})
	if found {
		p.offerLoans(d, f.slots)
	}
	return found
}

// expectsFirmRoom reports whether a demand is about to start without borrowing: tasks are being
// preempted for it, or only plain offers are in its way.
func (p *Planner) expectsFirmRoom(d *demand, slots int) bool {
	if slices.ContainsFunc(d.plans, func(pl *plan) bool { return pl.kind == planPreempt }) {
		return true
	}
	rescindable := !p.cfg.KeepOffers && p.cluster.State().Offers > p.grants
	return rescindable && p.mayFit(d) && p.fitOn(d, nil, slots, isPlain) != nil
}

// roomToBorrow returns what is left of a slave's spare, and the disk there that no plan needs.
func (p *Planner) roomToBorrow(n uint32) resource.Resources {
	disk := p.exactRoomNow(n, nil, never, nil).Named(resource.Disk).Unreserved()
	return p.lending.slaves.at(n).left().asResources().Add(disk)
}

// offerLoans makes the grants. Only their disk enters the allocator.
func (p *Planner) offerLoans(d *demand, slots []slot) {
	b := &batch{Framework: d.client.owner.framework, Role: d.client.Role, Demand: d.id, Patience: GrantPatience, demand: d,
		made: p.now, terms: d.terms, open: len(slots), loans: true}
	list := make([]*Grant, len(slots))
	for i, sl := range slots {
		g := &Grant{batch: b, Slave: sl.slave, Resources: offer.AsLoan(sl.got), Units: sl.units, index: len(d.grants)}
		if disk := g.Resources.NonRevocable(); len(disk) > 0 {
			p.alloc.Grant(allocator.Allotment{Framework: d.client.Framework, Role: b.Role, Slave: p.info(sl.slave).ID, Resources: disk})
			p.Touch(sl.slave)
		}
		list[i] = g
		d.grants = append(d.grants, g)
		d.countGranted(p.info(g.Slave), g.Units, 1)
		p.countLoan(g, 1)
		p.work.charge(costGrant)
	}
	p.grants += len(slots)
	p.cluster.Offer(list)
	p.afterGrant(d, slots)
}

// countLoan enters a grant into the ledger, or takes it off, if it is a loan.
func (p *Planner) countLoan(g *Grant, sign int64) {
	if g.loans {
		p.lending.count(g.Slave, g.Role, loanOf(amountsOf(g.Resources)), sign)
	}
}

// noLoan is why a demand that may borrow does not.
type noLoan uint8

const (
	noLoanWanted noLoan = iota
	noLender
	lendersWarming
	tooLittleSpare
	loanOverLimit
	noLenderSuits
)

var noLoanTexts = [...]string{
	noLender:       "; it cannot borrow, because no slave lends (see meros slave --lend)",
	lendersWarming: "; it cannot borrow yet, because the slaves that lend are still measuring their tasks",
	tooLittleSpare: "; it cannot borrow, because no slave has that much to spare (see meros top slaves)",
	loanOverLimit:  "; it cannot borrow, because borrowed amounts count against the limit",
	noLenderSuits:  "; it cannot borrow, because no slave that suits it has that much to spare",
}

func (p *Planner) whyNoLoan(d *demand, why cause) noLoan {
	waitsForRoom := [...]cause{causeResources, causeServices, causeBooked, causeLimit, causeHeadroom, causeHeadroomHeld, causePlanned, causeMaintenance}
	if !d.borrows || !slices.Contains(waitsForRoom[:], why) {
		return noLoanWanted
	}
	switch m := &p.lending.market; {
	case m.lenders == 0:
		return noLender
	case m.warming == m.lenders:
		return lendersWarming
	case !m.mayServe(d):
		return tooLittleSpare
	}
	if len(lackIn(p.quota.loanRooms(d), d.next()).limit) > 0 {
		return loanOverLimit
	}
	return noLenderSuits
}
