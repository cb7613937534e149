package planner

import (
	"cmp"
	"slices"
)

// Each instance of a colocated service, such as a pod, is a demand of its own, so dealing cannot spread
// them. Taking the emptiest slave would not either: a large one stays the emptiest.

// apartWindow is how many slaves are compared for such an instance.
const apartWindow = 32

// apart reorders the first slaves of a source for a colocated service: those with the fewest of its tasks
// come first. It keeps the order of tiers, and degraded slaves last.
func (f *fit) apart(slaves slaveSource) slaveSource {
	d := f.d
	colocatedService := len(d.colocate) > 0 && d.service && d.successor.service != ""
	if !colocatedService || !d.spreads {
		return slaves
	}

	return func(u *unit, yield func(uint32) bool) {
		var hosts []host
		slaves(u, func(n uint32) bool {
			if len(hosts) > 0 && !f.p.sameKind(n, hosts[0].n) {
				return false
			}
			if f.allows(u, n) {
				hosts = append(hosts, host{n, f.siblingsOn(n)})
			}
			return len(hosts) < apartWindow
		})

		slices.SortStableFunc(hosts, func(a, b host) int { return cmp.Compare(a.tasks, b.tasks) })
		for _, h := range hosts {
			if !yield(h.n) {
				return
			}
		}
		slaves(u, yield) // domains skips those that it has seen
	}
}

// sameKind reports whether the order of slaves prefers neither of two for its tier or health.
func (p *Planner) sameKind(a, b uint32) bool {
	x, y := p.slaves.at(a), p.slaves.at(b)
	return x.tier() == y.tier() && x.degraded == y.degraded
}

// siblingsOn counts the tasks of the demand's service that run on a slave, or are granted there.
func (f *fit) siblingsOn(n uint32) (tasks int) {
	owner, service := f.d.client.owner, f.d.successor.service
	for _, t := range skim(&f.p.work, f.p.cluster.Tasks(OnSlave, n, nil)) {
		if t.Framework == owner.framework && t.BudgetName == service && !t.Killed {
			tasks++
		}
	}

	f.p.cluster.Offers(n, func(o Offer) bool {
		if o.Grant == nil {
			return true
		}
		if other := o.Grant.demand; other.client.owner == owner && other.service && other.successor.service == service {
			tasks += totalUnits(o.Grant.Units)
		}
		return true
	})
	return tasks
}
