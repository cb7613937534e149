package planner

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// Reservable returns how much more of a scalar a role may reserve. An allocator that does not say,
// or nil, sets no bound.
func Reservable(alloc allocator.Planning, role, name string) resource.Scalar {
	if a, says := alloc.(interface {
		Reservable(role, name string) resource.Scalar
	}); says {
		return a.Reservable(role, name)
	}
	return allocator.Unlimited
}

// limitReserving lowers the limits of a demand that reserves to what its role may reserve, less the
// grants that are about to become reservations.
func (p *Planner) limitReserving(d *demand, rooms []room) []room {
	if !d.reserves || !p.cluster.State().Reclaims {
		return rooms
	}
	var granted resource.Quantities
	p.cluster.Offers(0, func(o Offer) bool {
		p.work.charge(1)
		if o.Grant != nil && o.Grant.reserves {
			granted = granted.Add(chargeOf(o.Resources))
		}
		return true
	})
	for _, q := range d.needs() {
		most := Reservable(p.alloc, d.client.Role, q.Name)
		if most == allocator.Unlimited {
			continue
		}
		most = max(0, most-granted.Get(q.Name))
		if i := slices.IndexFunc(rooms, func(r room) bool { return r.name == q.Name }); i >= 0 {
			rooms[i].Limit = min(rooms[i].Limit, most)
		} else {
			rooms = append(rooms, room{q.Name, allocator.Room{Limit: most, Headroom: allocator.Unlimited}})
		}
	}
	return rooms
}

// overReservable says which part of a demand's next unit its role may not reserve; empty if none.
func (p *Planner) overReservable(d *demand) string {
	if !d.reserves {
		return ""
	}
	for _, q := range d.next() {
		if most := Reservable(p.alloc, d.client.Role, q.Name); q.Amount > most {
			return fmt.Sprintf("it would reserve %s:%v, and the guarantees of other roles leave role %s %v to reserve", q.Name, q.Amount, d.client.Role, most)
		}
	}
	return ""
}

// reservedAgainst returns the part of some resources that a role's demands cannot get without naming it.
func reservedAgainst(role string, r resource.Resources) resource.Resources {
	return r.Filter(func(e resource.Resource) bool { return e.Reserved() && (!e.AvailableTo(role) || keptForTask(&e)) })
}

// tallyReserved counts the reservations among some resources of a slave, if they alone keep a unit
// of the demand from fitting.
func (t *roleTally) tallyReserved(d *demand, from resource.Resources) {
	reserved := reservedAgainst(d.client.Role, from)
	if len(reserved) == 0 {
		return
	}
	all, open := amountsOf(from), amountsOf(minus(from, reserved))
	blocked := func(u unit) bool { return u.waiting() > 0 && all.covers(&u.amounts) && !open.covers(&u.amounts) }
	if slices.ContainsFunc(d.units, blocked) {
		for _, e := range reserved {
			t.add(e.Role(), max(amountsOf(resource.Resources{e})[cpus], 1))
		}
	}
}

// reserverOfAll returns the role whose reservations leave no slave large enough for a demand, or "".
func (p *Planner) reserverOfAll(d *demand) string {
	var reserved roleTally
	for n, s := range p.knownSlaves() {
		if p.slaves.at(n).reserving && p.mayUse(d, n) {
			reserved.tallyReserved(d, s.Resources)
		}
	}
	return reserved.largest()
}

// staticReservationInTheWay returns a slave that could hold a unit which takes only unreserved resources,
// as one with a volume does, if the slave did not reserve them for the unit's own role.
func (p *Planner) staticReservationInTheWay(d *demand) (host string, reserved resource.Resources) {
	i := slices.IndexFunc(d.units, func(u unit) bool { return u.waiting() > 0 && slices.Equal(u.roles, []string{resource.AnyRole}) })
	if i < 0 || p.reserving == 0 {
		return "", nil
	}
	isStatic := func(e resource.Resource) bool { return e.Reserved() && !e.DynamicallyReserved() }

	for n, s := range p.knownSlaves() {
		if !p.slaves.at(n).reserving || !p.mayUse(d, n) {
			continue
		}
		reserved = s.Resources.Filter(isStatic)
		if rest := amountsOf(minus(s.Resources, reserved)); len(reserved) > 0 && !rest.covers(&d.units[i].amounts) {
			return s.Hostname, reserved
		}
	}
	return "", nil
}
