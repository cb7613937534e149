package planner

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Hold is a way to keep resources that preemption does not free soon.
type Hold uint8

// The holds. Of those that a role uses, the first is named.
const (
	HoldGrace Hold = iota // a long kill grace, or a task that outlives its grace
	HoldExecutor
	HoldReservation
	HoldProtected // a disruption budget, a truce or its role's own guarantee
	holds
)

var holdPhrases = [holds]string{"tasks that are slow to stop", "executors", "reservations", "tasks that may not be preempted now"}

// A Holder is a role that keeps another from its guarantee. Role is empty if there is none.
type Holder struct {
	Role  string
	By    Hold
	Since time.Time
}

func (h Holder) String() string {
	return "role " + h.Role + " holds the room with " + holdPhrases[h.By]
}

// Holder returns who keeps the demand from its role's guarantee.
func (q *Entry) Holder() Holder { return orZero(q.blockers).holder }

// noteHolder records who keeps a demand from its role's guarantee, after preemption has turned out
// to be held up, or not.
func (p *Planner) noteHolder(d *demand, heldUp bool) {
	var found Holder
	if role, mode := p.reclaimer(d.client.Role); heldUp && mode != offer.PreemptNone {
		found = p.newSearch(d, role, claimGuarantee).findHolder()
	}
	if d.victimRetry == nil {
		if found.Role == "" {
			return
		}
		d.victimRetry = &victimRetry{}
	}
	old := d.victimRetry.holder
	switch {
	case found.Role == "":
	case old.Role == "":
		found.Since = p.timeOf(p.now)
	default: // taking turns must not hide it
		found.Since = old.Since
	}
	d.victimRetry.holder = found
	p.report.stale = p.report.stale || found != old
}

// findHolder looks at a sample of the slaves that would have room for the demand without other roles.
func (h *search) findHolder() Holder {
	p, d := h.p, h.d
	if len(p.cluster.Role(h.role).Guarantee) == 0 || !h.entitled(d.next()) {
		return Holder{}
	}
	var all roleTally
	var byHold [holds]roleTally
	count := func(role string, by Hold, r resource.Resources) {
		if amount := int64(1e9 * p.dominantShare(scalarsOf(r))); amount > 0 && h.borrows(role, r) {
			all.add(role, amount)
			byHold[by].add(role, amount)
		}
	}
	looked, found := 0, 0
	p.eachSlave(&d.units[0], 0, func(n uint32) bool {
		looked++
		if p.mayUse(d, n) && h.fitsWithoutOthers(n) {
			found++
			h.eachHolding(n, count)
		}
		return found < blockerSample && looked < maxPreemptLook
	})
	holder := Holder{Role: all.largest()}
	if holder.Role != "" && h.onlyBudgetsHold() {
		holder.By = HoldProtected
		return holder
	}
	for by := range holds {
		holder.By = by
		if slices.ContainsFunc(byHold[by].roles, func(r roleAmount) bool { return r.role == holder.Role }) {
			return holder
		}
	}
	return Holder{}
}

// onlyBudgetsHold reports whether the demand will get room once disruption budgets give way. It will
// not if the tasks that they protect run on reservations, for example.
func (h *search) onlyBudgetsHold() bool {
	if h.own != nil || orZero(h.d.victimRetry).budgeted == 0 {
		return false
	}
	forced := h.again()
	forced.force = true
	return forced.run() != nil
}

// borrows reports whether another role has more of something than its own guarantee.
func (h *search) borrows(role string, r resource.Resources) bool {
	if within(role, h.role) || within(h.role, role) {
		return false
	}
	return aboveGuarantee(h.p.cluster.Role(role).Guarantee, h.p.roleUsage(role).Consumed, scalarsOf(r), true)
}

// fitsWithoutOthers reports whether a slave has room for a unit beside the claiming role's own tasks.
func (h *search) fitsWithoutOthers(n uint32) bool {
	room := h.p.slaves.at(n).total
	for _, t := range h.tasksOn(n) {
		if within(t.Role, h.role) {
			room = room.plus(amountsOf(t.Resources), -1)
		}
	}
	return slices.ContainsFunc(h.d.units, func(u unit) bool { return u.waiting() > 0 && room.covers(&u.amounts) })
}

// eachHolding visits what each role holds of a slave, summed for each kind of hold.
func (h *search) eachHolding(n uint32, visit func(role string, by Hold, r resource.Resources)) {
	type holding struct {
		role string
		by   Hold
		sum  resource.Resources
	}
	var list []holding
	add := func(role string, by Hold, r resource.Resources) {
		i := slices.IndexFunc(list, func(o holding) bool { return o.role == role && o.by == by })
		if i < 0 {
			i, list = len(list), append(list, holding{role: role, by: by})
		}
		list[i].sum = list[i].sum.Add(r)
	}
	for _, e := range reservedAgainst(h.d.client.Role, h.p.totalOf(n)) {
		add(e.Role(), HoldReservation, resource.Resources{e})
	}
	for _, e := range h.p.listTasks(Executors, n, nil) {
		add(e.Role, HoldExecutor, e.Resources.Unreserved())
	}
	tasks := h.tasksOn(n)
	for i := range tasks {
		t, by := &tasks[i], HoldProtected
		if t.Killed && (h.overstays(t) || h.goneIn(t) > promptly || t.Grace > promptly) {
			by = HoldGrace
		}
		add(t.Role, by, t.Resources.Unreserved())
	}
	for _, o := range list {
		visit(o.role, o.by, o.sum)
	}
}
