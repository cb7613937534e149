package planner

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Explain says why the demand waits, for a page that shows its place and its start apart.
func (q *Entry) Explain(amounts func(resource.Quantities) string) string {
	return q.complete(q.clause, amounts)
}

// sentence says all of an entry in words. Release 14 reads some of them; phrases_test.go lists those.
func (q *Entry) sentence() string {
	clause := q.clause
	if q.cause == causePlanned && !q.Start.IsZero() {
		clause += " and starts by " + q.Start.Format(time.RFC3339)
	}

	text := q.complete(clause, resource.Quantities.String)
	if q.Position == 0 || !q.cause.awaitsTurn() {
		return text
	}
	return phrase.WithPlace(q.Position, text)
}

// complete adds the details to the clause that names the cause.
func (q *Entry) complete(text string, amounts func(resource.Quantities) string) string {
	if q.supply.cures(q.cause) {
		return "waits for a new slave: " + q.supply.text
	}

	if q.HoldsQuota && q.cause.awaitsTurn() {
		text += "; freed quota is set aside for it"
	}
	switch {
	case len(q.Lacks) == 0:
	case q.cause.lacksQuota(): // "lacks" would suggest that the slaves are full
		text += "; it needs " + amounts(q.Lacks) + " more than is left"
	default:
		text += "; it lacks " + amounts(q.Lacks)
	}

	if q.supply == nil { // otherwise a pool has more to say
		text += orZero(q.blockers).advice()
	}
	text += noLoanTexts[q.noLoan]
	if q.supply != nil && q.cause != causeGranted {
		text += "; " + q.supply.text
	}
	return text
}

// describeCause returns the clause that names a cause. An infeasible demand may also get a reason.
func (p *Planner) describeCause(d *demand, why cause, st *offer.DemandStatus) (string, offer.Reason) {
	if !why.isInfeasible() {
		return p.waitText(d, why, st), offer.ReasonNone
	}
	text, reason := p.infeasibleText(d, why)
	return "cannot start: " + text, reason
}

func (p *Planner) waitText(d *demand, why cause, st *offer.DemandStatus) string {
	const because = string(phrase.WaitsBecause)
	switch pl := d.firstPlan(); why {
	case causeGranted:
		return "has its resources, and waits for its framework to launch it"
	case causeRecovering:
		return "waits for slaves to come back to this master"
	case causeOnHold:
		return because + "the cluster is on hold after a restore; see meros resume"
	case causeUnfit:
		return "waits for an unfit slave to recover"
	case causeBacklog:
		return "waits for a busy slave to catch up with earlier launches"
	case causePreempting:
		return fmt.Sprintf("is preempting %s on %s", describe.Count(pl.killed, "task"), describe.Count(len(pl.slots), "slave"))
	case causePlanned:
		return p.planText(pl, st.Start)
	case causeLimit:
		return p.limitText(d, st.Lacks[0].Name)
	case causeHeadroom:
		return because + "the free resources are kept for the guarantees of other roles"
	case causeHeadroomHeld:
		return because + "the free resources are " + string(phrase.SetAsideForOthers)
	case causeMaintenance:
		return "waits for the maintenance of slave " + p.info(p.maintenanceInTheWay(d)).Hostname + " to end"
	case causePaused:
		return "is paused because its framework did not use the resources that it was given"
	case causeQuotaHeld:
		return "waits until enough slaves are back to enforce its role's quota"
	case causeServices:
		return "waits for a service or an executor to end, because nothing else would free enough for " + d.subject()
	case causeBooked:
		const none = because + string(phrase.NoSuitableSlave)
		if d.gang {
			return none + "s are available for the whole gang"
		}
		return none + " has " + d.describeNext() + " free, apart from any room kept for planned work"
	}
	return "waits for resources"
}

func (d *demand) subject() string {
	if d.gang {
		return "the gang"
	}
	return "its next task"
}

func (p *Planner) infeasibleText(d *demand, why cause) (string, offer.Reason) {
	what := d.subject() + " (" + d.describeNext() + ")"
	switch why {
	case causeReserved:
		return fmt.Sprintf("%s would not fit the suitable slaves, because role %s has reserved too much of them", what, p.reserverOfAll(d)), offer.ReasonNone
	case causeLentRoom:
		return p.quota.overReservable(d), offer.ReasonNone
	case causeUnable:
		missing := p.missingAbilities(d)
		if missing.Abilities == offer.AbilityRunner {
			return fmt.Sprintf("%s needs a slave with the runner %.64q", what, missing.Runner), offer.ReasonNone
		}
		return fmt.Sprintf("%s needs %v", what, missing.Abilities), offer.ReasonNone
	case causeNoResource:
		return fmt.Sprintf("no slave has the resource %s, which %s needs", short(p.missingResource(d)), what), offer.ReasonResourcesUnknown
	case causeOverLimit:
		return fmt.Sprintf("%s (%v) is more than the quota limit of role %s", d.subject(), d.next(), p.quota.overLimit(d, d.next())), offer.ReasonInsufficient
	}

	if text, reason := p.unmetConstraint(d); text != "" {
		return text, reason
	}
	return p.tooLargeText(d, what), offer.ReasonNone
}

func (p *Planner) tooLargeText(d *demand, what string) string {
	if function := p.awaitedFunction(d); function != "" {
		return "no available slave has the function " + short(function) + ", so it waits for one to return"
	}
	if host, reserved := p.staticReservationInTheWay(d); host != "" {
		return fmt.Sprintf("%s needs unreserved resources, but slave %s has the static reservation %.200s; "+
			"leave enough unreserved in the slave's --resources", what, host, reserved.String())
	}
	if d.blocksItself() {
		return what + " fits no slave beside the other instances of its service"
	}
	return what + " would not fit the suitable slaves even if they were empty"
}

// unmetConstraint says that constraints exclude every slave that a waiting unit may use; empty if they do not.
func (p *Planner) unmetConstraint(d *demand) (string, offer.Reason) {
	for i := range d.units {
		u := &d.units[i]
		matches := func(_ uint32, s Slave) bool { return u.rules.Pass(s.Slave) }
		if u.waiting() > 0 && u.slave == 0 && len(u.constraints) > 0 && !p.anySlave(matches) {
			return "no slave matches its constraints", offer.ReasonNone
		}
		if u.waiting() == 0 || u.slave == 0 || !p.slaves.at(u.slave).open() {
			continue
		}
		s := p.info(u.slave)
		if miss, missed := u.rules.Nearest(s); missed {
			return fmt.Sprintf("it must run on slave %s, %s %.200s", s.Hostname, phrase.UnmetConstraint, miss.Constraint), offer.ReasonConditionFailed
		}
	}
	return "", offer.ReasonNone
}

// limitText names the limit that a demand waits for, and says who has the rest of it.
func (p *Planner) limitText(d *demand, name string) string {
	l := p.quota.newLedger(d)
	role, _ := cmp.Or(p.quota.afterPreemptions(d), l).tightestLimit(name, p.kept.byRole)
	room := l.roomAt(role, name)
	text := fmt.Sprintf("%sit would exceed the quota limit of role %s (%v)", phrase.WaitsBecause, role, p.cluster.Role(role).Limit)
	switch {
	case room >= p.nextCharge(d).Get(name) && len(p.plans)+len(p.kept.rooms) > len(d.plans):
		text += ", part of which is " + phrase.SetAsideForOthers.String()
	case room < l.account(role, name).left:
		text += ", part of which is kept for the guarantees of other roles"
	}
	return text
}

// planText says where a plan starts, and why it has no start if that is so.
func (p *Planner) planText(pl *plan, start time.Time) string {
	where := p.info(pl.slots[0].slave).Hostname
	if others := len(pl.slots) - 1; others > 0 {
		where += " plus " + describe.Count(others, "other slave")
	}

	switch {
	case !start.IsZero():
		return "is planned on " + where
	case pl.kind == planHold || pl.demand.patient:
		return "is next on " + where + "; its start time is unknown"
	case pl.isShort():
		return "is planned on " + where + " and starts when the guarantees of other roles leave enough free"
	}
	return "is planned on " + where + " and starts when frameworks that do not use the queue have had their turn"
}
