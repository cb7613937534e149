package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// guaranteeAllowance is how long another role may hold a guarantee before that is a problem.
const guaranteeAllowance = time.Minute

// checkReservable refuses to reserve what another role's guarantee needs. Refining a reservation
// takes nothing more, and nor does replacing one within an accept.
func (c *Core) checkReservable(r *acceptState, kind offer.OperationKind, from, to resource.Resources) *offer.Refusal {
	if kind == offer.OperationUnreserve {
		r.unreserved = r.unreserved.Add(to.Unreserved().Quantities())
	}
	if kind != offer.OperationReserve {
		return nil
	}
	taken := from.Unreserved().NonRevocable().Quantities()
	for _, q := range taken {
		if most := max(planner.Reservable(c.planner.alloc, r.role, q.Name), r.unreserved.Get(q.Name)); q.Amount > most {
			const text = "role %s cannot reserve %s:%v, because the guarantees of other roles need it (allowed: %v more)"
			r.notReserved = offer.Refuse(offer.ReasonInsufficient, fmt.Sprintf(text, r.role, q.Name, q.Amount, most))
			return r.notReserved
		}
	}
	r.unreserved = r.unreserved.Sub(taken)
	return nil
}

// dropUnreserved reports the tasks as dropped that needed a refused reservation, and returns what is
// left of the operation, or nil. TASK_ERROR would say that they can never run.
func (c *Core) dropUnreserved(r *acceptState, op *offer.Operation) *offer.Operation {
	lacksReservation := func(t offer.Task) bool {
		_, ok := subtractUsed(r.left, t.Resources.Reserved())
		return !ok && c.tasks.find(r.frameworkNum, t.ID) == 0
	}
	if !slices.ContainsFunc(op.Tasks, lacksReservation) {
		return op
	}
	rest := *op
	rest.Tasks = nil
	for i, t := range op.Tasks {
		groupFails := op.Kind == offer.OperationLaunchGroup
		switch {
		case !groupFails && !lacksReservation(t):
			rest.Tasks = append(rest.Tasks, t)
		case c.tasks.find(r.frameworkNum, t.ID) == 0:
			c.sendLaunchRefused(r.framework, &op.Tasks[i], offer.Dropped, r.notReserved.Reason, r.notReserved.Message)
		}
	}
	if len(rest.Tasks) == 0 {
		return nil
	}
	return &rest
}

// Reservable returns a function that says how much more of a scalar a role may reserve, or
// allocator.Unlimited. A view has no allocator, so it asks a new one that has the cluster as one slave.
func (v *viewData) Reservable() func(role, name string) resource.Scalar {
	alloc, lent := allocator.New(allocator.Config{}), false
	for r := range v.Roles() {
		lends := r.Preempt != offer.PreemptNone
		_ = alloc.Apply(v.at, allocator.RoleSet{Role: r.Role, Guarantee: r.Guarantee, Limit: r.Limit, Force: true, Lend: lends})
		lent = lent || lends
	}
	var total resource.Resources
	for _, s := range v.slaves.all() {
		if !lent {
			break
		}
		if !s.allocated {
			continue
		}
		for _, e := range s.info.Resources {
			if e.Type != resource.ScalarType {
				continue
			}
			amount := resource.NewScalar(e.Name, e.Scalar)
			if e.Reserved() {
				amount.Reservations = []resource.Reservation{{Type: resource.Dynamic, Role: e.Role()}}
			}
			total = total.Add(resource.Resources{amount})
		}
	}
	_ = alloc.Apply(v.at, allocator.SlaveAdded{Slave: offer.Slave{ID: "all", Resources: total}}) // it fails only for a known ID
	return alloc.Reservable
}

// guaranteeProblems lists each role that may preempt, and has waited too long within its guarantee.
func (v *viewData) guaranteeProblems(add func(offer.Problem)) {
	var roles []string
	first := map[string]*QueuedDemand{} // looked up by roles
	v.queue.Scan(func(_ uint64, d *QueuedDemand) bool {
		h := d.Holder()
		if h.Since.IsZero() || v.at.Sub(h.Since) < guaranteeAllowance {
			return true
		}
		switch known := first[d.Role]; {
		case known == nil:
			roles = append(roles, d.Role)
			first[d.Role] = d
		case known.Holder().Role == "" && h.Role != "": // it says more
			first[d.Role] = d
		}
		return len(roles) < offer.MaxProblems
	})

	for _, role := range roles {
		d := first[role]
		h := d.Holder()
		reason, advice := h.String(), holdAdvice(h.By)
		if h.Role == "" {
			reason, advice = "its work "+d.Message, obstacleAdvice(d.Obstacle())
		}
		add(offer.Problem{Code: "guarantee-held", Severity: offer.SeverityWarning, Kind: "role", Subject: role, Since: h.Since,
			Message: "waits for its guarantee: " + reason, Advice: advice})
	}
}

// obstacleAdvice is for a wait within a guarantee that no single role causes.
func obstacleAdvice(o planner.Obstacle) string {
	switch o {
	case planner.ObstacleLimit:
		return "Raise that limit, or lower the guarantees under it. meros roles lists them."
	case planner.ObstaclePaused:
		return "Check the framework: it declines or ignores its grants. meros queue names it."
	case planner.ObstacleRecovery:
		return "Bring the missing slaves back, or end the hold after a restore. meros status says which applies."
	}
	return "Add slaves, or ask for smaller tasks with fewer constraints. meros roles shows what the other roles are guaranteed and use."
}

func holdAdvice(by planner.Hold) string {
	switch by {
	case planner.HoldReservation:
		return "Add slaves, or have that role delete volumes or reservations. meros slaves shows where they are."
	case planner.HoldGrace:
		return "Start the masters with --max-preempt-grace 30s. meros batch signal JOB KILL ends a batch job that is stopping at once."
	case planner.HoldExecutor:
		return "Add slaves, or stop the framework that owns the executors. meros frameworks lists the roles of each."
	case planner.HoldTruce:
		return "Wait 5 minutes. If the roles keep preempting each other, add slaves or lower a guarantee. meros roles lists them."
	case planner.HoldGuarantee:
		return "Add slaves, lower that role's guarantee, or kill some of its tasks. meros tasks lists them."
	}
	return "Wait up to 10 minutes for disruption budgets to give way, or kill tasks of that role. meros tasks lists them."
}
