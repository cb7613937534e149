package planner

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

const (
	// planLook is how many slaves a plan chooses from, beyond two for each unit.
	planLook = 64
	// maxDomains bounds the racks or other domains that one search compares.
	maxDomains = 16
)

// A planSearch looks for the earliest start of a demand's gang or next unit.
type planSearch struct {
	p      *Planner
	d      *demand
	own    *plan   // that it would replace
	rivals []*plan // slaves that enough of these compete for are left out
	look   outlook // whose tasks it counts on
	from   moment  // if set, no start is earlier
}

// run returns the plan with the earliest start that time limits guarantee, or else, if guess is
// set, the hold with the earliest expected start. It returns nil if there is neither.
func (s planSearch) run(guess bool) *plan {
	groups := s.candidates()
	best := s.timed(groups)
	if best == nil && guess {
		if best = s.best(groups, true); best != nil {
			best.kind = planHold
			best.shortOf = s.p.quota.headroomLack(best, s.own)
		}
	}
	return best
}

// timed returns the earliest plan for which time limits free the slaves, and also the room beside
// unlent guarantees. Without that room it would keep other work waiting, and never start.
func (s planSearch) timed(groups [][]uint32) *plan {
	best := s.best(groups, false)
	if best == nil {
		return nil
	}
	lack := s.p.quota.headroomLack(best, s.own)
	if len(lack) == 0 {
		return best
	}

	s.from = s.p.quota.headroomFreedAt(best, s.own)
	if s.from == never {
		return nil
	}
	if s.from > best.start {
		best = s.best(groups, false)
	}
	if best != nil {
		best.shortOf = lack
	}
	return best
}

func (s planSearch) best(groups [][]uint32, guess bool) *plan {
	return inTrial(func(t *trial) (best *plan) {
		// Light plans of unknown length follow each other without end, and would leave no gap. They still
		// start first, and only a hold, which promises nothing, is planned across a timed one.
		crossed := filter(s.p.plans, func(pl *plan) bool {
			endless := pl.kind == planHold || guess && pl.span == never
			return pl.light && endless && pl.demand != s.d && !s.p.minimal(s.d)
		})
		t.ignore(crossed...)
		for _, pl := range s.p.plans {
			if pl.open && pl != s.own { // lent room may be used, but not booked
				assume(t, &pl.open, false)
			}
		}
		for _, slaves := range groups {
			if pl := s.earliest(slaves, guess); pl != nil && (best == nil || pl.start < best.start) {
				best = pl
			}
		}
		return best
	})
}

func (s planSearch) usable(n uint32) bool {
	preempted := slices.ContainsFunc(s.p.slaves.at(n).bookings, func(b booking) bool { return b.plan.kind == planPreempt })
	return !preempted && !s.p.crowdedOn(n, s.rivals)
}

// onEmpty places the demand on the usable slaves as if nothing ran; nil if it does not fit.
func (s planSearch) onEmpty(slaves slaveSource) *fit {
	f := s.p.newFit(s.d, s.own, s.d.planSize(), s.p.totalOf)
	if !f.pack(func(u *unit, yield func(uint32) bool) {
		slaves(u, func(n uint32) bool { return !s.usable(n) || yield(n) })
	}) {
		return nil
	}
	return f
}

func (s planSearch) all(u *unit, yield func(uint32) bool) { s.p.eachSlave(u, s.p.cursor, yield) }

// candidates returns sets of slaves that the demand could be planned on, enough for a choice: one
// set, or one for each domain of a colocated gang.
func (s planSearch) candidates() (groups [][]uint32) {
	p, d := s.p, s.d
	if len(d.colocate) > 0 {
		for _, domain := range p.domains(d, s.all) {
			mine := s.own != nil && slices.Contains(domain, s.own.slots[0].slave)
			if (len(groups) < maxDomains || mine) && s.onEmpty(among(domain)) != nil {
				p.cursor = domain[len(domain)-1]
				groups = append(groups, slices.DeleteFunc(domain, func(n uint32) bool { return !s.usable(n) }))
			}
		}
		return groups
	}
	// One placement on the empty cluster is among them, whatever the constraints are.
	f := s.onEmpty(s.all)
	if f == nil {
		return nil
	}
	var slaves []uint32
	seen := map[uint32]bool{}
	add := func(n uint32) {
		if !seen[n] && p.slaves.at(n).open() && s.usable(n) {
			seen[n], slaves = true, append(slaves, n)
		}
	}
	for i := range f.slots {
		add(f.slots[i].slave)
	}
	most := len(slaves) + planLook + 2*len(f.slots)
	f = p.newFit(d, s.own, d.planSize(), nil)
	order := f.order()
	for _, i := range order[:min(len(order), 4)] {
		u, limit := &d.units[i], len(slaves)+most/min(len(order), 4)
		s.all(u, func(n uint32) bool {
			if !seen[n] && f.allows(u, n) {
				add(n)
			}
			return len(slaves) < limit
		})
	}
	p.cursor = slaves[len(slaves)-1]
	if s.own != nil {
		for i := range s.own.slots {
			add(s.own.slots[i].slave)
		}
	}
	left := planLook / 4 // of the emptiest slaves, which an earlier plan may have drained
	p.eachFree(&amounts{cpus: 1, gpus: min(d.least[gpus], 1)}, true, func(n uint32) bool {
		add(n)
		left--
		return left > 0
	})
	return [][]uint32{slaves}
}

// A step is a change, at some start, of how much a set of slaves has room for.
type step struct {
	at      moment
	units   int // of the first shape
	amounts amounts
}

// earliest returns the plan with the earliest start on some slaves, or nil. It sweeps over the starts
// at which the room changes, and tries an exact fit where the amounts suffice.
func (s planSearch) earliest(slaves []uint32, guess bool) *plan {
	p, d := s.p, s.d
	f := p.newFit(d, s.own, d.planSize(), nil)
	order := f.order()
	first, enough := &d.units[order[0]], f.want[order[0]]
	if !d.gang {
		enough = count(len(order) == 1)
	}
	span := d.span
	if guess { // it may start at any time, and must not delay a plan then
		span = never
	}
	var promise moment // a plan that moves must still have room at its promise
	if s.own != nil {
		promise = s.own.promise
	}
	// A promise is not moved to what a framework may yet accept.
	offers := s.own == nil || s.own.kind != planTimed || s.own.exposed || s.own.open
	type state struct {
		future *timeline
		free   resource.Resources
	}
	states := make(map[uint32]state, len(slaves)) // looked up
	var steps []step
	var starts []moment
	from := max(s.from, p.now)
	for _, n := range slaves {
		sl := p.slaves.at(n)
		st := state{p.timeline(n, outlook{offers: offers, guess: guess, except: s.look.except, only: s.look.only}), p.alloc.Free(p.info(n).ID)}
		states[n] = st
		starts = append(starts[:0], from)
		for _, r := range st.future.releases {
			starts = append(starts, max(r.at, from))
		}
		for _, b := range sl.bookings {
			start, end := p.window(b.plan)
			starts = append(starts, max(end, from), max(start-span+1, from))
		}
		if sl.maintenance != nil {
			starts = append(starts, max(p.endOf(sl.maintenance), from))
		}
		slices.Sort(starts)
		base, last, most := amountsOf(st.free), step{}, 0
		if f.allows(first, n) {
			most = min(enough, f.spreadRoom(first, p.info(n)))
		}
		for _, at := range slices.Compact(starts) {
			if at == never {
				break
			}
			room := p.room(sl, st.future, base, at, after(max(at, promise), span), s.own)
			now := step{at, room.holds(&first.amounts, most), room}
			change := step{at: at, units: now.units - last.units}
			for k := range room {
				change.amounts[k] = room[k] - last.amounts[k]
			}
			steps, last = append(steps, change), now
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	p.work.charge(10 * len(steps))
	var sum step
	starts = starts[:0]
	for i, st := range steps {
		sum.units += st.units
		for k := range sum.amounts {
			sum.amounts[k] += st.amounts[k]
		}
		if (i+1 == len(steps) || steps[i+1].at != st.at) && sum.units >= enough && sum.amounts.covers(&d.least) {
			starts = append(starts, st.at)
		}
	}

	// Slaves that are busy now are planned first, so that what is free now stays usable.
	slaves = slices.Clone(slaves)
	sortFor := func(at moment) {
		slices.SortStableFunc(slaves, func(a, b uint32) int {
			x, y := p.slaves.at(a), p.slaves.at(b)
			return cmp.Or(count(x.degraded)-count(y.degraded), cmp.Compare(x.tier(), y.tier()),
				count(p.interrupts(x, d, at))-count(p.interrupts(y, d, at)), cmp.Compare(x.unbooked[cpus], y.unbooked[cpus]))
		})
	}
	sortFor(p.now)
	try := func(at moment) *plan {
		if len(p.scheduled) > 0 {
			sortFor(at)
		}
		until := after(max(at, promise), span)
		f := p.newFit(d, s.own, d.planSize(), func(n uint32) resource.Resources {
			return p.exactRoom(p.slaves.at(n), states[n].future, states[n].free, at, until, s.own)
		})
		if !f.fill(func(u *unit, yield func(uint32) bool) {
			for _, n := range slaves {
				sl := p.slaves.at(n)
				room := p.room(sl, states[n].future, amountsOf(states[n].free), at, until, s.own)
				if room.covers(&u.amounts) && !p.inMaintenance(sl.maintenance, at) && !yield(n) {
					return
				}
			}
		}) {
			return nil
		}
		return &plan{demand: d, slots: f.slots, start: at, look: s.look}
	}
	// Where amounts are not all that matters, growing strides bound the tries.
	for i, tries := 0, 0; i < len(starts); tries++ {
		if pl := try(starts[i]); pl != nil || i == len(starts)-1 {
			return pl
		}
		i = min(i+1<<max(0, tries-4), len(starts)-1)
	}
	return nil
}
