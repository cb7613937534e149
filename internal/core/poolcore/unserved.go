package poolcore

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/offer"
)

// noteRefusal remembers a type that a demand could use, if the provider has refused it.
func (s *search) noteRefusal(d int, o *option) {
	if s.c.now.Before(o.p.avoided[o.Name].until) || o.p.suspended(s.c.now, o.Name).Swaps {
		s.refusedBy[d] = o
	}
}

// reportUnserved sets a pool's problems about the first demands that the provider and guarantees keep waiting.
func (s *search) reportUnserved(p *group) {
	first := func(causes []*option) int {
		for d, o := range causes {
			if o != nil && o.p == p && s.trial.Waiting(d) > 0 && !s.trial.OverQuota(d) {
				return d
			}
		}
		return -1
	}

	retries := func(other *group) bool {
		return slices.ContainsFunc(other.machines, func(m *machine) bool {
			sameType := other == p && m.Type == p.capacityType
			return m.unconfirmed() && (sameType || m.Added == p.capacityFor)
		})
	}
	makesWay := p.atLimit && s.c.now.Sub(p.swapped) < avoidFor // a retry follows
	if d := first(s.refusedBy); d >= 0 {
		p.capacityFor = s.reason(d)
		p.capacityType = s.refusedBy[d].Name
		p.capacityProblem = s.capacityProblem(d)
	} else if !makesWay && !slices.ContainsFunc(s.c.pools, retries) {
		p.capacityProblem = offer.Problem{}
	}

	if d := first(s.owedBy); d >= 0 {
		p.guaranteeProblem = s.guaranteeProblem(d)
	} else {
		p.guaranteeProblem = offer.Problem{}
	}
}

func (s *search) capacityProblem(d int) offer.Problem {
	o := s.refusedBy[d]
	refusal := o.p.avoided[o.Name]
	said := cmp.Or(refusal.said, refusal.why, o.p.Suspensions[o.Name].Error)
	return offer.Problem{Code: "pool-capacity", Since: cmp.Or(o.p.capacityProblem.Since, s.c.now),
		Message: fmt.Sprintf("cannot get enough machines of type %s %s: %s", o.Name, shownReason(s.reason(d)), said),
		Advice:  "Raise your limits at the provider, or add another type. The pool tries again by itself, and at once when you set it again."}
}

func (s *search) guaranteeProblem(d int) offer.Problem {
	lack, _ := s.trial.Shortfall(d)
	advice := "Lower those guarantees, raise the pool's min, or give the role its own: meros quota " +
		shellword.Quote(s.demands[d].Role) + " --guarantee RESOURCES --force"
	if role := s.trial.Lender(d); role != "" && !s.demands[d].Reserves { // lent room cannot be reserved
		advice = "Raise the pool's min, or lend the unused guarantee: meros quota " + shellword.Quote(role) + " --preempt"
	}
	return offer.Problem{Code: "pool-guarantee", Since: cmp.Or(s.owedBy[d].p.guaranteeProblem.Since, s.c.now), Advice: advice,
		Message: fmt.Sprintf("adds no machine %s, because the cluster would have to grow by %v to cover the guarantees of other roles too", shownReason(s.reason(d)), lack)}
}
