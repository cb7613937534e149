package planner

import (
	"maps"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxQuotaLook bounds the slaves on which one search looks for tasks that free some quota room.
	maxQuotaLook = 4 * maxPreemptLook
	// maxQuotaTries bounds the slaves that one unit tries with such victims.
	maxQuotaTries = 4
)

// quota returns the accounts as they will be after the victims and the units of the search so far.
func (h *search) quota() *ledger {
	if h.after == nil {
		h.after = h.openLedger()
	}
	return h.after
}

// quotaBefore returns the accounts without the search's own victims and units.
func (h *search) quotaBefore() *ledger {
	if h.before == nil {
		h.before = h.openLedger()
	}
	return h.before
}

func (h *search) openLedger() *ledger {
	l, gone := h.p.quota.forSearch(h.d, h.own, h.wait, h)
	maps.Copy(h.counted, gone)
	return l
}

// leavesAnyway reports whether the search may count on a task's end without killing it.
func (h *search) leavesAnyway(t *Task) bool {
	if t.Killed {
		return h.leavesInTime(t)
	}
	return h.endsSoon(t)
}

// shortagesAfter lists the quota room that a unit lacks once some victims have ended.
func (h *search) shortagesAfter(victims []victim, got resource.Resources) []shortage {
	l, losses := h.quota(), h.sum.of(victims)
	for _, lost := range losses {
		l.post(lost.role, lost.resources, ends)
	}
	list := l.shortages(got)
	for _, lost := range losses {
		l.post(lost.role, lost.resources, starts)
	}
	return list
}

// withQuota completes an option with the victims, on any slave, that limits and unlent guarantees need.
func (h *search) withQuota(u *unit, o option) (option, bool) {
	if !h.p.cluster.State().Quotas {
		return o, true
	}
	h.countLeaving(o.slave)
	got, _ := h.cutAfter(u, o.slave, o.victims)
	if !h.mayReserve(got) {
		return o, false
	}

	inQuota := h.startsOn(u, o.slave)
	if _, met := inQuota(o.victims); met {
		return o, true
	}
	candidates := h.quotaCandidates(o, got)
	if _, met := inQuota(o.victims); met { // by tasks that leave anyway
		return o, true
	}
	victims, ok := h.choose(o.victims, candidates, inQuota)
	if !ok && len(o.victims) > 0 && len(candidates) > 0 { // the slave's victims may use up what a role can spare
		for _, v := range o.victims {
			candidates = append(candidates, v.tasks)
		}
		victims, ok = h.choose(nil, candidates, inQuota)
	}
	if !ok {
		return o, false
	}
	return h.settle(u, o.slave, victims)
}

// sufficesAlone reports whether the victims that make room on a slave also free the quota room for a unit.
func (h *search) sufficesAlone(u *unit, n uint32) bool {
	o, ok := h.option(u, n)
	if !ok {
		return false
	}
	got, _ := h.cutAfter(u, n, o.victims)
	return len(h.shortagesAfter(o.victims, got)) == 0 && h.hasExcessQuota(got) && h.mayReserve(got)
}

// mayReserve reports whether the limits on reservations leave room for one more unit.
func (h *search) mayReserve(got resource.Resources) bool {
	return lackIn(h.p.quota.limitReserving(h.d, nil), h.taken.Add(chargeOf(got))).none()
}

// startsOn is the goal of a unit that needs both a slave and quota room.
func (h *search) startsOn(u *unit, n uint32) goal {
	return func(victims []victim) (resource.Quantities, bool) {
		got, lack := h.cutAfter(u, n, victims)
		if got == nil {
			return lack.Add(sumOf(h.shortagesAfter(victims, u.resources))), false
		}
		lack = sumOf(h.shortagesAfter(victims, got))
		return lack, len(lack) == 0
	}
}

// settle spares the victims that are not needed. The unit may move to a slave that a victim for quota
// room leaves, so that those on its first slave can stay.
func (h *search) settle(u *unit, first uint32, victims []victim) (option, bool) {
	slaves := []uint32{first}
	for _, t := range tasksOf(victims) {
		if !slices.Contains(slaves, t.Slave) && h.mayPlace(u, t.Slave) && h.hasExcessFree(u, t.Slave) {
			slaves = append(slaves, t.Slave)
		}
	}

	var best option
	for _, n := range slaves[:min(len(slaves), maxQuotaTries)] {
		h.countLeaving(n)
		if _, met := h.startsOn(u, n)(victims); !met {
			continue
		}
		needed, ok := prune(victims, h.startsOn(u, n))
		if ok && (best.slave == 0 || len(needed) < len(best.victims)) {
			best = option{slave: n, victims: needed}
		}
	}
	return best, best.slave != 0
}

// quotaCandidates returns tasks that would free some of the quota room that an option lacks, the cheapest
// first. It counts on those that leave anyway as it meets them.
func (h *search) quotaCandidates(o option, got resource.Resources) [][]*Task {
	short := h.shortagesAfter(o.victims, got)
	if h.reason != reasonPriority && slices.ContainsFunc(short, h.ownLimit) {
		return nil // the claim reaches no task there
	}

	chosen := tasksOf(o.victims)
	frees := func(t *Task) bool {
		under := func(s shortage) bool {
			return (s.role == wholeCluster || within(t.Role, s.role)) && counts(t.Resources, s.role, s.name)
		}
		onReservation := t.Slave == o.slave && len(t.Resources.Reserved()) > 0 // which needs no quota room
		return (onReservation || slices.ContainsFunc(short, under)) && !slices.ContainsFunc(chosen, func(c *Task) bool { return c.Number == t.Number })
	}
	var found []candidate
	var enough resource.Quantities
	h.scanFor(short, o.slave, func(n uint32) (useful, more bool) {
		before := len(found)
		tasks := skim(&h.p.work, h.tasksOn(n))
		for i := range tasks {
			t := &tasks[i]
			useful = useful || slices.ContainsFunc(chosen, func(c *Task) bool { return c.Number == t.Number })
			if frees(t) && !h.counted[t.Number] && h.leavesAnyway(t) {
				h.await(t)
				short = h.shortagesAfter(o.victims, got)
			}
		}
		for _, c := range h.candidatesOn(n, frees) {
			if h.note(h.judge(nil, c.tasks)).allowed() {
				found = append(found, c)
				chosen = append(chosen, c.tasks...) // a gang is listed once
				enough = enough.Add(chargeOf(heldBy(c.tasks)))
			}
		}
		plenty := len(found) >= planLook && sumOf(short).Scale(2).Fits(enough)
		return useful || len(found) > before, len(short) > 0 && !plenty
	})
	return cheapestFirst(found)
}

// A quotaScan is one walk over the slaves that all units of a search share.
type quotaScan struct {
	short  []shortage // that it is for
	useful []uint32   // the slaves that had candidates
	seen   map[uint32]bool
	last   uint32
}

// scanFor visits the slaves that were useful to earlier units, and then goes on with the walk. A
// shortage in another account begins a new walk, at the slave first.
func (h *search) scanFor(short []shortage, first uint32, visit func(n uint32) (useful, more bool)) {
	scan := &h.scan
	sameAccount := func(a, b shortage) bool { return a.accountKey == b.accountKey }
	if !slices.EqualFunc(short, scan.short, sameAccount) {
		*scan = quotaScan{short: short, seen: map[uint32]bool{}, last: first - 1}
		if h.sweep.resumed {
			scan.last = h.sweep.from
		}
	}
	for _, n := range scan.useful {
		if _, more := visit(n); !more {
			return
		}
	}

	h.p.eachSlave(&unit{}, scan.last, func(n uint32) bool {
		if scan.seen[n] {
			return false
		}
		if len(scan.seen) >= maxQuotaLook {
			h.sweep.stopAt(n)
			return false
		}
		scan.seen[n] = true
		scan.last = n
		useful, more := visit(n)
		if useful {
			scan.useful = append(scan.useful, n)
		}
		return more
	})
}

// ownLimit reports whether a shortage is under the limit of the claiming role, or of one below it.
func (h *search) ownLimit(s shortage) bool { return s.role != wholeCluster && within(s.role, h.role) }

// countLeaving enters the ends of the tasks whose room on a slave the search counts on. An unlent
// guarantee may have the first call on that room.
func (h *search) countLeaving(n uint32) {
	h.quota().endLeaving(h.tasksOn(n), h.leavesAnyway, h.counted)
}

// await counts on the quota room of a task that leaves anyway.
func (h *search) await(t *Task) {
	h.quota().post(t.Role, t.Resources, ends)
	h.counted[t.Number] = true
	h.awaited = append(h.awaited, t)
}

// keptInTheWay returns the kept rooms that the search may take, and whose quota room it needs.
func (h *search) keptInTheWay() (rooms []*keptRoom) {
	if h.after == nil || len(h.p.kept.rooms) == 0 {
		return nil
	}
	l, role, placed := h.after, h.d.client.Role, heldIn(h.fit.slots)
	l.post(role, placed, ends)
	var staying []*keptRoom
	for _, k := range filter(skim(&h.p.work, h.p.kept.rooms), h.mayTake) {
		l.post(k.who.Role, k.resources, starts)
		if len(l.shortages(placed)) == 0 {
			staying = append(staying, k)
			continue
		}
		l.post(k.who.Role, k.resources, ends)
		rooms = append(rooms, k)
	}

	for _, k := range staying {
		l.post(k.who.Role, k.resources, ends)
	}
	l.post(role, placed, starts)
	return rooms
}

// quotaLetsStart reports whether some slots of a preempting plan have their quota room. It rescinds the
// plain offers that hold the rest of it.
func (p *Planner) quotaLetsStart(pl *plan, slots []slot) bool {
	if !lackIn(p.quota.limitReserving(pl.demand, nil), chargeOfSlots(slots)).none() {
		return false
	}
	short := p.quota.planShortages(pl, slots)
	for len(short) > 0 {
		s := short[0]
		if !p.rescindUnder(s.role, resource.Quantities{{Name: s.name, Amount: s.amount}}) {
			return false
		}
		short = p.quota.planShortages(pl, slots)
	}
	return true
}

// Claimed reports whether a plain offer, which the allocator has counted, holds quota room that a
// preemption has freed. If it were made, the victims would have died in vain.
func (p *Planner) Claimed(role string, r resource.Resources) bool { return p.quota.claimed(role, r) }
