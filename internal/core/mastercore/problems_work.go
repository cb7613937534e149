package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// workProblems reports demands that can never start and unhealthy tasks, up to offer.MaxProblems for
// each framework.
func (v *viewData) workProblems(add func(*offer.Framework, offer.Problem)) {
	if v.quotaHeld && v.records.Len() > 0 {
		add(nil, offer.Problem{Code: "quota-held", Severity: v.unlessReturning(true, offer.SeverityWarning), Kind: "cluster", Since: v.leaderSince(),
			Message: "offers nothing to roles with a quota until enough slaves are back", Advice: "Wait, or check the slaves that are recovering."})
	}
	listed := map[offer.FrameworkID]int{} // never ranged over
	hasRoom := func(f *framework) bool {
		listed[f.info.ID]++
		return listed[f.info.ID] <= offer.MaxProblems
	}
	v.queue.Scan(func(_ uint64, d *QueuedDemand) bool {
		if d.State != offer.DemandInfeasible {
			return true
		}
		if f := v.find(d.Framework); f != nil && hasRoom(f) {
			add(&f.info, v.infeasibleProblem(d))
		}
		return true
	})
	for _, page := range v.tasks.dir {
		for i := 0; page != nil && i < len(page.items); i++ {
			t := &page.items[i]
			if !t.has(taskUnhealthy) || !t.has(taskLive) || t.latest != offer.Running {
				continue
			}
			if f := v.frameworks.get(t.framework); hasRoom(f) {
				task := v.task(t)
				add(&f.info, offer.Problem{Code: "task-unhealthy", Severity: offer.SeverityWarning, Kind: "task", Subject: string(task.ID), Since: task.Status.Time,
					Message: "fails its health check", Advice: "Read its output with meros logs TASK. Add --stderr for the output of a failed command check."})
			}
		}
	}
}

// replacementAllowance is how long a service's new instance may wait for an old one to end, as in a
// rolling restart with one instance for each host.
const replacementAllowance = 10 * time.Minute

func (v *viewData) infeasibleProblem(d *QueuedDemand) offer.Problem {
	p := offer.Problem{Code: "demand-infeasible", Severity: offer.SeverityWarning, Kind: "demand", Subject: string(d.ID), Since: d.InfeasibleSince,
		Message: "can never start with the slaves that are available now, or within its quota",
		Advice:  "meros queue says why. Bring back or add slaves, change a pool, ask for less, or raise the quota."}
	if d.SelfBlocked && v.at.Sub(d.InfeasibleSince) < replacementAllowance {
		p.Severity, p.Message = offer.SeverityInfo, "fits no slave beside the other instances of its service"
		p.Advice = "That is usual during a restart. Otherwise add slaves, or loosen its constraints."
	}
	return p
}
