package planner

import (
	"math/bits"
	"slices"

	"github.com/meros-project/meros/offer"
)

// needsOf returns all that a unit asks of a slave, given the user of its framework.
func needsOf(u *offer.Unit, user string) offer.Needs {
	needs := u.Needs
	if u.Private {
		needs.Abilities |= offer.AbilityPrivate
	}
	if u.Recent {
		needs.Abilities |= offer.AbilityFiles
	}
	if needs.Abilities&offer.AbilityFrameworkUser != 0 {
		needs.Abilities &^= offer.AbilityFrameworkUser
		needs.User = user
	}
	return needs
}

// needsMore reports whether a slave that can run b may be unable to run a. Needs that every slave
// meets do not count, or else the demands of different users would never compete for plans.
func (p *Planner) needsMore(a, b offer.Needs) bool {
	a.Abilities &^= b.Abilities
	if a.User == b.User {
		a.User = ""
	}
	if a == (offer.Needs{}) {
		return false
	}
	if p.supports.shape != p.shape || p.supports.list == nil {
		p.listSupports()
	}
	p.work += len(p.supports.list)
	return slices.ContainsFunc(p.supports.list, func(s offer.Support) bool { return s.Missing(a) != 0 })
}

// supports caches the different kinds of slave, for one Planner.shape.
type supports struct {
	shape uint64
	list  []offer.Support
}

func (p *Planner) listSupports() {
	p.supports = supports{shape: p.shape}
	seen := map[offer.Support]bool{} // looked up
	for n, last := uint32(1), p.cluster.State().LastSlave; n <= last; n++ {
		p.work += int(n & 1)
		if s := p.cluster.Slave(n); s.Registered && !seen[s.Support] {
			seen[s.Support] = true
			p.supports.list = append(p.supports.list, s.Support)
		}
	}
}

// missingAbilities returns what the slaves that are large enough for a demand's units, and pass
// their constraints, lack to run them. Of those slaves it takes the one that lacks least.
func (p *Planner) missingAbilities(d *demand) (least offer.Abilities) {
	for i := range d.units {
		u := &d.units[i]
		if u.waiting() == 0 || !p.needsMore(u.needs, offer.Needs{}) {
			continue
		}
		for n, last := uint32(1), p.cluster.State().LastSlave; n <= last; n++ {
			p.work++
			s := p.cluster.Slave(n)
			missing := s.Support.Missing(u.needs)
			closer := least == 0 || bits.OnesCount32(uint32(missing)) < bits.OnesCount32(uint32(least))
			if !s.Registered || missing == 0 || !closer {
				continue
			}
			total := amountsOf(s.Resources)
			if (u.slave == 0 || u.slave == n) && total.covers(&u.amounts) && u.rules.Pass(s.Slave) {
				least = missing
			}
		}
		if least != 0 {
			break
		}
	}
	return least
}
