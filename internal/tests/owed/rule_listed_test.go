package owed

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// checkListed fails unless a role that has waited for a minute within its guarantee is guarantee-held.
func (r *run) checkListed(view *mastercore.View, queue []mastercore.QueuedDemand) {
	b := r.booksOf(anyTask)
	within := map[int]bool{} // by work
	since := map[offer.DemandID]time.Duration{}
	var overdue []*mastercore.QueuedDemand
	for i := range queue {
		q := &queue[i]
		work := workOf(string(q.ID))
		if _, known := within[work]; !known {
			within[work] = r.waiting[work] > 0 && r.withinLentGuarantee(b, work)
			r.unlent = r.plainTakers()
			within[work] = within[work] && r.withinLentGuarantee(b, work)
			if within[work] && r.addGlancingRoles(queue) && !r.withinLentGuarantee(b, work) {
				r.tally[excuseGlance]++
				within[work] = false
			}
			clear(r.unlent[:])
		}
		if !within[work] || q.State == offer.DemandInfeasible {
			continue
		}

		began, ok := r.heldSince[q.ID]
		if !ok || r.lastServed[r.topOf(r.roleOf[work])] > began { // that may have used the guarantee up
			began = r.now
		}
		since[q.ID] = began
		switch {
		case r.now-began <= startWithin+lookEvery:
		case r.followsImminentStart(q, queue):
			r.tally[excuseImminent]++
		default:
			overdue = append(overdue, q)
		}
	}
	r.heldSince = since
	if len(overdue) == 0 {
		return
	}

	r.tally[listing{}]++
	problems := view.Problems()
	for _, q := range overdue {
		listed := func(p mastercore.Problem) bool { return p.Code == "guarantee-held" && p.Subject == q.Role }
		if !slices.ContainsFunc(problems, listed) {
			r.fail("listed", "%s has waited within a guarantee for over a minute, and role %s is not guarantee-held", q.ID, q.Role)
		}
	}
}

// addGlancingRoles marks the roles as unlent in which a demand has become infeasible since the last look,
// and reports whether there are any.
func (r *run) addGlancingRoles(queue []mastercore.QueuedDemand) (found bool) {
	for i := range queue {
		q := &queue[i]
		if q.State != offer.DemandInfeasible || r.cluster.Now().Sub(q.InfeasibleSince) > lookEvery {
			continue
		}
		found = true
		for role := range r.lineage(r.number(q.Role)) {
			r.unlent[role] = true
		}
	}
	return found
}

// followsImminentStart reports whether another demand under the same top-level role only waits for
// tasks that are about to end. It counts against the guarantee already, like one that has victims.
func (r *run) followsImminentStart(q *mastercore.QueuedDemand, queue []mastercore.QueuedDemand) bool {
	return slices.ContainsFunc(queue, func(o mastercore.QueuedDemand) bool {
		imminent := !o.Start.IsZero() && !o.Start.After(r.cluster.Now().Add(patience))
		return imminent && o.ID != q.ID && r.topOf(r.number(o.Role)) == r.topOf(r.number(q.Role))
	})
}

// withinLentGuarantee reports whether a work is feasible and within a guarantee that preempts, and no
// limit at or below the guaranteed role is in its way.
func (s *state) withinLentGuarantee(b books, work int) bool {
	n := s.w.work[work].units()
	before := s.shortfalls(&b)
	for role := range s.lineage(s.roleOf[work]) {
		c, ok := s.claimOf(&b, nil, byGuarantee, role, work, n)
		if !ok || c.beyond.any() {
			continue
		}

		l := s.lackOf(b, &before, work, make([]int, n))
		ownLimit := false
		for limited, missing := range l.limits[:len(s.names)] {
			ownLimit = ownLimit || missing > 0 && s.within(limited, role)
		}
		if !ownLimit {
			return s.feasible(work)
		}
	}
	return false
}
