package planner

import (
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// A loss is what some victims of one role hold on one slave.
type loss struct {
	slave     uint32
	role      string
	resources resource.Resources
}

// A victimSum adds up sets of victims. A search asks for many sets that differ by one victim, so only
// the difference to the last set is worked out. Otherwise a slave of many tasks takes quadratic time.
type victimSum struct {
	victims []victim
	losses  []loss
}

// of returns the losses of some victims. The result is valid until the next call.
func (s *victimSum) of(victims []victim) []loss {
	if len(victims) == 0 {
		return nil
	}
	same := func(a, b victim) bool { return slices.Equal(a.tasks, b.tasks) }
	gone, added := s.victims, victims
	for len(gone) > 0 && len(added) > 0 && same(gone[0], added[0]) {
		gone, added = gone[1:], added[1:]
	}
	for len(gone) > 0 && len(added) > 0 && same(gone[len(gone)-1], added[len(added)-1]) {
		gone, added = gone[:len(gone)-1], added[:len(added)-1]
	}
	if len(gone) == len(s.victims) {
		gone, s.losses = nil, s.losses[:0]
	}

	for _, t := range tasksOf(gone) {
		l := s.lossFor(t)
		l.resources = minus(l.resources, t.Resources)
	}
	for _, t := range tasksOf(added) {
		l := s.lossFor(t)
		l.resources = l.resources.Add(t.Resources)
	}
	s.victims = append(s.victims[:0], victims...)
	return s.losses
}

func (s *victimSum) lossFor(t *Task) *loss {
	for i := range s.losses {
		if l := &s.losses[i]; l.slave == t.Slave && l.role == t.Role {
			return l
		}
	}
	s.losses = append(s.losses, loss{slave: t.Slave, role: t.Role})
	return &s.losses[len(s.losses)-1]
}
