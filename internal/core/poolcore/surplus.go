package poolcore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const overLimit = "is beyond its pool's limits"

func (p *group) exceeds(machines int, cost float64) bool {
	tooCostly := p.def.MaxCostPerHour > 0 && cost > p.def.MaxCostPerHour+rounding
	return machines > p.def.Max || tooCostly
}

// dispensability orders the machines of a pool that has too many: the highest go first. One that is
// out of use ranks above those in use, so that the choice does not change as tasks end.
func (m *machine) dispensability() int {
	switch s := m.slave(); {
	case m.reserved():
		return 0
	case s.Inactive || s.Lost:
		return 4
	case m.Phase != running:
		return 3
	case m.Deactivated:
		return 2
	}
	return 1
}

// surplus returns the machines that must go for the pool to be within its limits. It keeps the
// busiest, and all with a volume or a reservation. The result is only looked up.
func (p *group) surplus() map[*machine]bool {
	if !p.exceeds(p.staying()) {
		return nil
	}
	list := slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool { return !m.stays() })
	slices.SortStableFunc(list, func(a, b *machine) int {
		return cmp.Or(a.dispensability()-b.dispensability(), b.slave().Work-a.slave().Work)
	})
	surplus := map[*machine]bool{}
	kept, cost := 0, 0.0
	for _, m := range list {
		if !m.reserved() && p.exceeds(kept+1, cost+m.Price) {
			surplus[m] = true
			continue
		}
		kept++
		cost += m.Price
	}
	return surplus
}

// staying counts the machines that are not on their way out, and sums their prices.
func (p *group) staying() (machines int, cost float64) {
	for _, m := range p.machines {
		if m.stays() {
			machines++
			cost += m.Price
		}
	}
	return machines, cost
}

// retire keeps new work from a surplus machine, which is then removed as soon as it is idle. One
// without a slave is given up, because it would take work as soon as it registered.
func (c *Core) retire(m *machine) {
	s := m.slave()
	mayBeAtWork := m.Created.Before(c.began) && c.now.Sub(c.began) <= leaderGrace // and looking for this leader
	switch {
	case m.Phase != running && !m.calling && !mayBeAtWork:
		c.enter(m, deleting, overLimit)
	case m.Phase == running && s.Present && !s.Inactive:
		if !m.Deactivated {
			m.Deactivated = true
			m.Since = c.now
			c.saveMachine(m)
		}
		c.operate(message.VerbDeactivate, s.ID)
	}
}

// excess returns the problem of a pool that is beyond its limits.
func (p *group) excess() (offer.Problem, bool) {
	machines, cost := p.staying()
	if p.Deleting || !p.exceeds(machines, cost) {
		return offer.Problem{}, false
	}
	text := fmt.Sprintf("has %s, above its maximum of %d", describe.Count(machines, "machine"), p.def.Max)
	if machines <= p.def.Max {
		text = fmt.Sprintf("costs %.6g an hour, above its limit of %v", cost, p.def.MaxCostPerHour)
	}
	return offer.Problem{Code: "pool-over-limit", Message: text,
		Advice: "Surplus machines take no new work, and leave when their tasks have ended; run meros drain SLAVE to end those sooner. " +
			"Machines with a persistent volume stay. meros pool show " + p.def.Name + " lists them."}, true
}
