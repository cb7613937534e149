package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// takesOfferedGuarantee reports whether some slots need what an unlent guarantee keeps once their plain
// offers are rescinded. While offers meet all guarantees, no headroom bounds a demand.
func (q *quotas) takesOfferedGuarantee(d *demand, slots []slot) bool {
	if state := q.cluster.State(); !state.Quotas || state.Offers == q.queue.grants {
		return false
	}

	l := q.newLedger(d)
	for _, sl := range slots {
		q.cluster.Offers(sl.slave, func(o Offer) bool {
			if isPlain(o) {
				l.post(o.Role, o.Resources, ends)
			}
			return true
		})
	}
	unbounded := func(s shortage) bool {
		return s.role == wholeCluster && q.alloc.Room(d.client.Role, s.name).Headroom == allocator.Unlimited
	}
	return slices.ContainsFunc(l.shortages(heldIn(slots)), unbounded)
}

// restsOnOfferedGuarantee reports whether a plan has its slaves only in offers that an unlent guarantee
// needs back.
func (q *quotas) restsOnOfferedGuarantee(pl *plan) bool {
	return q.takesOfferedGuarantee(pl.demand, pl.slots) && len(q.index.slotsLack(pl)) == 0 && q.headroomFreedAt(pl, nil) == never
}

// headroomFreedAt returns when time limits will have freed the headroom for a plan and for those before
// it, and the room under its limits, or never. It looks at a bounded number of slaves, beginning with
// the plan's.
func (q *quotas) headroomFreedAt(pl, own *plan) moment {
	d := pl.demand
	l := q.newLedger(d)
	var ending []Task
	for o := range q.offers {
		if isPlain(o) {
			l.post(o.Role, o.Resources, ends)
		} else if o.Grant.span != never {
			ending = append(ending, Task{Role: o.Role, Resources: o.Resources, End: o.Made + o.Grant.span})
		}
	}
	for _, other := range skim(&q.work, q.schedule.plans) {
		if other.kind == planLimit || !q.keepsRoom(other, d, own, false) {
			continue
		}
		need := other.need.Sub(other.reserved)
		if other.kind == planHold || other.kind == planPreempt { // no time limit frees what these lack
			need = need.Sub(other.lack)
		}
		l.setAside(need)
	}

	seen := map[uint32]bool{}
	look := func(n uint32) bool {
		if !seen[n] {
			seen[n] = true
			q.tasks = q.listTasks(OnSlave, n, q.tasks)
			ending = append(ending, slices.DeleteFunc(q.tasks, func(t Task) bool { return !q.endsByLimit(&t) })...)
		}
		return len(seen) < len(pl.slots)+maxQuotaLook
	}
	for _, sl := range pl.slots {
		look(sl.slave)
	}
	q.index.eachSlave(&unit{}, 0, look)
	slices.SortStableFunc(ending, func(a, b Task) int { return cmp.Compare(a.End, b.End) })

	at, need := q.now, heldIn(pl.slots)
	for len(l.shortages(need)) > 0 {
		if len(ending) == 0 || ending[0].End > q.now+horizon {
			return never
		}
		l.post(ending[0].Role, ending[0].Resources, ends)
		at, ending = ending[0].End, ending[1:]
	}
	return at
}

// searchRules says what a search for victims may count on.
type searchRules interface {
	mayTake(*keptRoom) bool
	leavesInTime(*Task) bool
	leavesAnyway(*Task) bool
	tasksOn(slave uint32) []Task
}

// forSearch returns the accounts as they will be once plain offers are back and the preemptions that
// start within wait are over, apart from own. gone has the tasks that have ended by then.
func (q *quotas) forSearch(d *demand, own *plan, wait time.Duration, rules searchRules) (l *ledger, gone map[uint32]bool) {
	l = q.newLedger(d)
	for o := range q.plainOffers {
		if !q.keepOffers {
			l.post(o.Role, o.Resources, ends)
		}
	}
	for _, k := range skim(&q.work, q.kept.rooms) {
		if !rules.mayTake(k) {
			l.post(k.who.Role, k.resources, starts)
		}
	}
	shortfalls := l.shortfalls()

	gone = map[uint32]bool{}
	l.endLeaving(q.listTasks(Evicted, 0, nil), rules.leavesInTime, gone)
	for _, pl := range q.schedule.plans {
		if pl.kind != planPreempt || pl == own || pl.start > q.now+max(wait, promptly) {
			continue
		}
		for _, sl := range pl.slots {
			l.post(pl.who.Role, sl.got, starts)
			l.endLeaving(rules.tasksOn(sl.slave), rules.leavesAnyway, gone)
		}
	}
	l.setFloors(shortfalls)
	return l, gone
}

// usage is what a role will have once offers are back and kills are done.
type usage struct {
	held, consumed resource.Quantities
	unharmed       resource.Quantities // consumed, before the search's victims
	fairShare      float64
}

func (u *usage) release(r resource.Resources) {
	u.held, u.consumed = u.held.Sub(scalarsOf(r)), u.consumed.Sub(chargeOf(r))
}

// usageOf returns a role's usage as a demand's search sees it. addedBy says what a preempting plan adds.
func (q *quotas) usageOf(role string, d *demand, back []returning, addedBy func(*plan, string) resource.Quantities) *usage {
	now := q.roleUsage(role)
	u := &usage{held: now.Held, consumed: now.Consumed, fairShare: now.FairShare}
	isOwn := within(d.client.Role, role)
	for _, r := range skim(&q.work, back) {
		if within(r.role, role) && !(r.granted && isOwn) {
			u.release(r.resources)
		}
	}
	for _, pl := range q.schedule.plans {
		if pl.kind == planPreempt && isOwn && within(pl.who.Role, role) {
			more := addedBy(pl, role)
			u.held, u.consumed = u.held.Add(more), u.consumed.Add(more.Sub(pl.reserved))
		}
	}
	u.unharmed = u.consumed
	return u
}

// returning is what an offer or a dying task holds.
type returning struct {
	role      string
	resources resource.Resources
	granted   bool
}

// returningRoom lists the offers, and the dying tasks that cannot be hurried. It is never nil.
func (q *quotas) returningRoom(canHurry func(*Task) bool) []returning {
	list := []returning{}
	for o := range q.offers {
		if isPlain(o) || !o.Grant.loans {
			list = append(list, returning{o.Role, o.Resources, !isPlain(o)})
		}
	}

	q.tasks = q.listTasks(Evicted, 0, q.tasks)
	for i := range q.tasks {
		if t := &q.tasks[i]; !canHurry(t) {
			list = append(list, returning{role: t.Role, resources: t.Resources})
		}
	}
	return list
}

// planShortages lists the quota room that some slots of a preempting plan still wait for.
func (q *quotas) planShortages(pl *plan, slots []slot) []shortage {
	if !q.cluster.State().Quotas {
		return nil
	}
	l := q.newLedger(pl.demand)
	l.floors = pl.floors
	for _, k := range skim(&q.work, q.kept.rooms) {
		l.post(k.who.Role, k.resources, starts)
	}
	for _, other := range skim(&q.work, q.schedule.plans) { // a start ahead of time leaves them what is theirs
		if other.kind == planPreempt && other.start < pl.start && q.waitsFor(pl.start) {
			l.setAside(other.need.Sub(other.reserved).Sub(q.index.slotsLack(other)))
		}
	}
	return l.shortages(heldIn(slots))
}

// lostQuotaRoom reports whether the victims of a preempting plan have gone and it still lacks quota room,
// as after a guarantee was raised.
func (q *quotas) lostQuotaRoom(pl *plan) bool {
	if !q.cluster.State().Quotas || q.waitsFor(pl.start+settle) {
		return false
	}
	return len(q.planShortages(pl, pl.slots)) > 0 && len(q.listTasks(Evicted, 0, nil)) == 0
}

// claimed reports whether a plain offer to a role adds to what some preempting plan lacks.
func (q *quotas) claimed(role string, r resource.Resources) bool {
	for _, pl := range q.schedule.plans {
		if pl.kind != planPreempt || pl.demand == nil || !q.cluster.State().Quotas {
			continue
		}
		// Only an offer within an unlent guarantee takes nothing that the plan could have. The plan's
		// floors do not count: the offer could move their shortfall to an unlent guarantee.
		l := q.newLedger(pl.demand)
		for _, name := range q.reclaimers(role) {
			l.lend(name)
		}
		need := heldIn(pl.slots)
		if !pl.guarded && len(l.shortages(need)) == 0 { // the usual case, which needs no look at tasks
			continue
		}

		for _, sl := range pl.slots {
			l.endLeaving(q.cluster.Tasks(OnSlave, sl.slave, nil), func(t *Task) bool { return t.Killed }, map[uint32]bool{})
		}
		with := sumOf(l.shortages(need))
		l.post(role, r, ends)
		if !with.Equal(sumOf(l.shortages(need))) {
			return true
		}
	}
	return false
}

// forecast copies the accounts as they will be once the plain offers and some tasks have ended.
func (q *quotas) forecast(roles []string, demands []Waiting, ending []Task) (c quotaCopy) {
	for _, role := range roles {
		settings := q.cluster.Role(role)
		for _, e := range slices.Concat(settings.Guarantee, settings.Limit) {
			if !slices.Contains(c.names, e.Name) {
				c.names = append(c.names, e.Name)
			}
		}
	}
	if len(c.names) == 0 {
		return c
	}

	c.guaranteed = filter(roles, func(role string) bool { return len(q.cluster.Role(role).Guarantee) > 0 })
	c.accounts = map[accountKey]*account{}
	c.headrooms = map[accountKey]resource.Scalar{}
	c.reservable = map[accountKey]resource.Scalar{}
	l := &ledger{view: q.view, names: c.names, accounts: c.accounts}
	_, balances := q.alloc.(balancer)
	for _, name := range c.names {
		if !balances {
			c.accounts[accountKey{wholeCluster, name}] = &account{}
		}
		l.account(wholeCluster, name)
		for _, role := range c.guaranteed {
			l.account(role, name)
		}
		for _, w := range demands {
			key := accountKey{w.Role, name}
			for _, role := range lineage(w.Role) {
				l.account(role, name)
			}
			if r := q.alloc.Room(w.Role, name); !balances && r.Headroom != allocator.Unlimited {
				c.headrooms[key] = r.Headroom - r.Deficit
			}
			if most := Reservable(q.alloc, w.Role, name); w.Reserves && most != allocator.Unlimited {
				c.reservable[key] = most
			}
		}
	}

	if balances {
		for o := range q.plainOffers {
			l.post(o.Role, o.Resources.NonShared(), ends)
		}
		for _, t := range ending {
			l.post(t.Role, t.Resources.NonShared(), ends)
		}
	}
	if len(c.reservable) > 0 {
		c.uncovered = q.uncovered(c.guaranteed)
	}
	return c
}
