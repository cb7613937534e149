package mastercore

import "github.com/meros-project/meros/offer"

// suspended reports whether the slave is out of use but may come back, so that plans wait for it.
func (s *slave) suspended() bool {
	return s.drain != nil && !s.drain.MarkGone || s.state == slaveUnreachable && !s.withheld()
}

// planProblems names the slaves that plans wait for, because other slaves may idle meanwhile.
func (v *viewData) planProblems(add func(offer.Problem)) {
	if v.plainOnly {
		add(offer.Problem{Code: "allocator-without-planning", Severity: offer.SeverityWarning, Kind: "master", Subject: v.master, Since: v.leaderSince(),
			Message: "has an allocator without Planning, so there are no demands, plans, preemption, growth of pools or explanations of waiting work",
			Advice:  "Embed *allocator.Hierarchical in the allocator, or implement allocator.Planning."})
	}
	seen := map[offer.SlaveID]bool{}
	v.queue.Scan(func(_ uint64, q *QueuedDemand) bool {
		for _, id := range q.Slaves {
			if s := v.findSlave(id); s != nil && s.suspended() && q.State == offer.DemandPlanned && !seen[id] {
				seen[id] = true
				add(v.planHeldProblem(s))
			}
		}
		return true
	})
}

func (v *viewData) planHeldProblem(s *slave) offer.Problem {
	id := string(s.info.ID)
	p := offer.Problem{Code: "plan-held", Severity: offer.SeverityWarning, Kind: "slave", Subject: id, Since: v.timeOf(max(s.suspendedAt, 1)),
		Message: "is drained or unreachable, and a planned start waits up to 10 minutes for it",
		Advice:  "Bring it back. If it will not return, run: meros gone " + id}
	if s.drain != nil {
		p.Severity, p.Advice = offer.SeverityInfo, "When its maintenance is done, run: meros reactivate "+id
	}
	return p
}
