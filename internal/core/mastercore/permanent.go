package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/offer"
)

// New volumes avoid the slaves that will go, unless there are no others. An unreachable slave still
// counts, so that an outage does not put data on a worker.

func (s *slave) willGo() bool { return s.info.Ephemeral || s.program != nil && s.program.Leaves }

func marksReclaimable(a offer.Attribute) bool {
	return a.Name == poolnames.Reclaimable && a.Text == "true"
}

// countPermanent follows every change of a slave's state.
func (c *Core) countPermanent(s *slave) {
	permanent := s.exists() && !s.willGo() && !slices.ContainsFunc(s.info.Attributes, marksReclaimable)
	if permanent == s.permanent {
		return
	}

	s.permanent = permanent
	if permanent {
		c.counts.permanent++
		return
	}
	c.counts.permanent--
	if c.counts.permanent == 0 {
		c.planner.SupportChanged()
	}
}

// support returns which tasks a slave can run in this cluster.
func (c *Core) support(s *slave) offer.Support {
	support := s.program.Support()
	if s.willGo() && c.counts.permanent > 0 {
		support.Lacks |= offer.AbilityPermanent
	}
	return support
}
