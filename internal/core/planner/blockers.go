package planner

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer/resource"
)

// blockerSample is how many slaves are looked at to say what a demand waits behind.
const blockerSample = 16

// blockers describe the tasks on a sample of slaves.
type blockers struct {
	role string // that holds most of the lacking resource; empty if nothing runs
	// unlimited is the role with most of that in jobs without a time limit. It is empty unless such
	// jobs hold at least half of what all jobs hold.
	unlimited string
	// hasDefault is true if that role now gives its new tasks a time limit.
	hasDefault bool
	reserver   string // the role with the most idle reservations in the way; empty if none are
	// Only in shownBlockers: who keeps the demand from a guarantee, and whether its last search has failed.
	holder    Holder
	noVictims bool
	cutShort  bool // that search has not seen all victims
}

// sampleBlockers looks at the slaves that a demand could use.
func (p *Planner) sampleBlockers(d *demand, lacking string) (b blockers) {
	var all, unlimited, reserved roleTally
	var limited int64
	looked, found := 0, 0
	p.eachSlave(&d.units[0], 0, func(n uint32) bool {
		looked++
		if p.mayUse(d, n) {
			found++
			if p.slaves.at(n).reserving {
				reserved.tallyReserved(d, p.alloc.Free(p.info(n).ID))
			}
			p.tasks = p.listTasks(OnSlave, n, p.tasks)
			for i := range p.tasks {
				t := &p.tasks[i]
				held := int64(t.Resources.Scalar(lacking))
				all.add(t.Role, max(held, 1))
				if t.End != 0 {
					limited += held
				} else if !t.Service && held > 0 {
					unlimited.add(t.Role, held)
				}
			}
		}
		return found < blockerSample && looked < blockerSample*blockerSample
	})
	b.role, b.reserver = all.largest(), reserved.largest()
	if unlimited.total >= limited {
		b.unlimited = unlimited.largest()
	}
	if b.unlimited != "" {
		b.hasDefault = p.cluster.Role(b.unlimited).Times.ForUnlimited() > 0
	}
	return b
}

// mainLack picks the resource whose holders explain a wait: one that few tasks have, or else cpus if it can.
func mainLack(lack resource.Quantities) string {
	for _, q := range lack {
		if !isCommon(q.Name) {
			return q.Name
		}
	}
	if len(lack) == 0 || lack.Get(resource.CPUs) > 0 {
		return resource.CPUs
	}
	return lack[0].Name
}

// blockersOf returns what a demand waits behind. Within a round, demands for the same slaves share a sample.
func (p *Planner) blockersOf(r *round, d *demand, why cause) *blockers {
	last, lacking := r.sampled, mainLack(p.lack(d, why))
	sameSlaves := last != nil && !last.gone && p.covers(last, d) && p.covers(d, last)
	if !sameSlaves || lacking != r.lacking || p.reserving > 0 && last.client.Role != d.client.Role { // a role's own reservations are not in its way
		r.sampled = d
		r.lacking = lacking
		r.blockers = new(p.sampleBlockers(d, lacking))
	}
	return r.blockers
}

// shownBlockers returns the part of a demand's blockers that explains its wait.
func (d *demand) shownBlockers(why cause) (b blockers) {
	if d.victimRetry != nil && why != causeGranted {
		b.holder = d.victimRetry.holder
	}
	if d.status.blockers == nil {
		return b
	}
	noStart := why == causeResources || why == causeBooked || why == causePlanned && d.firstPlan().kind == planHold
	owed := !b.holder.Since.IsZero() // time limits are not what it waits for
	if noStart && !owed {
		b.unlimited = d.status.blockers.unlimited
		b.hasDefault = d.status.blockers.hasDefault
	}
	lacksRoom := noStart || why.lacksQuota() || why == causeServices
	b.noVictims = owed && lacksRoom && d.victimRetry.failures > 0
	b.cutShort = b.noVictims && d.victimRetry.cutShort
	if d.service && (noStart || why == causePlanned || why == causeServices) {
		b.role = cmp.Or(d.status.blockers.reserver, d.status.blockers.role)
	}
	if noStart || why == causeServices || b.role != "" {
		b.reserver = d.status.blockers.reserver
	}
	return b
}

// Behind returns the role that holds most of the slaves that a service waits for. It is empty for
// other demands, and for a service that waits for something else, such as a quota.
func (q *Entry) Behind() string { return orZero(q.blockers).role }

// BehindReservation reports whether the role that Behind names holds the room by reservations.
func (q *Entry) BehindReservation() bool { return orZero(q.blockers).reserver != "" }

// advice is the end of a status message.
func (b blockers) advice() string {
	role := b.unlimited
	switch {
	case b.holder.Role != "":
		return "; " + b.holder.String()
	case b.reserver != "":
		return "; role " + b.reserver + " has reserved resources that it needs"
	case b.cutShort:
		return "; it has found no tasks to preempt so far"
	case b.noVictims:
		return "; it cannot free enough by preempting"
	case b.hasDefault:
		return "; " + string(phrase.BehindTasks) + " that started before role " + role + " had a time limit"
	}
	switch role {
	case "":
		return ""
	case "*":
		role = "'*'"
	}
	return "; " + string(phrase.BehindTasks) + " without a time limit (an operator sets one with meros quota " + role + " --default-time DURATION)"
}

// A roleTally sums amounts by role.
type roleTally struct {
	roles []roleAmount
	total int64
}

type roleAmount struct {
	role   string
	amount int64
}

func (t *roleTally) add(role string, amount int64) {
	t.total += amount
	if i := slices.IndexFunc(t.roles, func(r roleAmount) bool { return r.role == role }); i >= 0 {
		t.roles[i].amount += amount
	} else {
		t.roles = append(t.roles, roleAmount{role, amount})
	}
}

func (t *roleTally) largest() string {
	if len(t.roles) == 0 {
		return ""
	}
	return slices.MaxFunc(t.roles, func(a, b roleAmount) int { return cmp.Compare(a.amount, b.amount) }).role
}

// reservedAgainst returns the part of some resources that a role's demands cannot get without naming it.
func reservedAgainst(role string, r resource.Resources) resource.Resources {
	return r.Filter(func(e resource.Resource) bool { return e.Reserved() && (!e.AvailableTo(role) || keptForTask(&e)) })
}

// tallyReserved counts the reservations among some resources of a slave, if they alone keep a unit
// of the demand from fitting.
func (t *roleTally) tallyReserved(d *demand, from resource.Resources) {
	reserved := reservedAgainst(d.client.Role, from)
	if len(reserved) == 0 {
		return
	}
	all, open := amountsOf(from), amountsOf(minus(from, reserved))
	blocked := func(u unit) bool { return u.waitsWithin(all) && !open.covers(&u.amounts) }
	if slices.ContainsFunc(d.units, blocked) {
		for _, e := range reserved {
			t.add(e.Role(), max(amountsOf(resource.Resources{e})[cpus], 1))
		}
	}
}

// reserverOfAll returns the role whose reservations leave no slave large enough for a demand, or "".
func (p *Planner) reserverOfAll(d *demand) string {
	var reserved roleTally
	for n, s := range p.knownSlaves() {
		if p.slaves.at(n).reserving && p.mayUse(d, n) {
			reserved.tallyReserved(d, s.Resources)
		}
	}
	return reserved.largest()
}

// staticReservationInTheWay returns a slave that could hold a unit which takes only unreserved resources,
// as one with a volume does, if the slave did not reserve them for the unit's own role.
func (p *Planner) staticReservationInTheWay(d *demand) (host string, reserved resource.Resources) {
	i := slices.IndexFunc(d.units, func(u unit) bool { return u.waiting() > 0 && slices.Equal(u.roles, []string{resource.AnyRole}) })
	if i < 0 || p.reserving == 0 {
		return "", nil
	}
	isStatic := func(e resource.Resource) bool { return e.Reserved() && !e.DynamicallyReserved() }

	for n, s := range p.knownSlaves() {
		if !p.slaves.at(n).reserving || !p.mayUse(d, n) {
			continue
		}
		reserved = s.Resources.Filter(isStatic)
		if rest := amountsOf(minus(s.Resources, reserved)); len(reserved) > 0 && !rest.covers(&d.units[i].amounts) {
			return s.Hostname, reserved
		}
	}
	return "", nil
}
