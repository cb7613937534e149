package mastercore

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type planKind uint8

const (
	planMain     planKind = iota // waits for tasks to end
	planPreempt                  // waits for its victims
	planLimit                    // holds no slaves, only room under its role's limit
	planHeadroom                 // holds no slaves, only room beside other roles' guarantees
)

// plan keeps resources for a demand as they become free.
type plan struct {
	demand *demand
	kind   planKind
	slots  []slot
	need   resource.Quantities
	start  moment // by the deadlines of running tasks; zero if it waits for a task without one
	// expires is when it is given up. Without a start, that is put off while it makes progress.
	expires  moment
	lack     resource.Quantities // when expires was set
	improved moment              // when an earlier start may be looked for
	// contested is set if a framework that uses plain offers came before the demand in the fair
	// order. That framework may get its turn when the resources are free; see yields.
	contested bool
	moved     bool           // something has changed since it was made
	victims   []offer.Victim // the first of them
	outranked []*demand      // by these, of its role, which were declared since the last pass
	killed    int
}

const (
	// overdue is how long after its deadline a task's end counts as unknown.
	overdue = 10 * time.Second
	// A plan without a start is held for planHold after its last progress, twice as long after
	// each one that has expired, and at most maxPlanHold. Its demand then rests as long, and all
	// others for planRest.
	planHold, maxPlanHold, planRest = time.Minute, 8 * time.Minute, 15 * time.Second
	// planLook is how many slaves a plan chooses from, beyond two for each unit.
	planLook = 64
)

// endOfGrant is when the tasks of a grant made at some moment have ended, at the latest.
func endOfGrant(made moment, duration time.Duration) moment {
	return made + moment(grantPatience+duration+offer.DefaultKillGrace)
}

// endsBefore reports whether what a demand is granted now is free again when a plan starts.
func (c *Core) endsBefore(d *demand, pl *plan) bool {
	return d.duration > 0 && pl.kind == planMain && pl.start != 0 && endOfGrant(c.tick, d.duration) <= pl.start
}

// booked reports whether another demand's plan leaves a demand only the surplus of a slave.
func (c *Core) booked(ps *planSlave, d *demand) bool {
	return ps.plan != nil && ps.plan != d.plan && !c.endsBefore(d, ps.plan)
}

// roomFor returns what a demand may have on a slave if these plain offers come back.
func (c *Core) roomFor(d *demand, n uint32, returned resource.Resources) resource.Resources {
	free := c.planner.alloc.Free(c.slaves.get(n).info.ID).Add(returned)
	if ps := &c.planner.slaves[n]; c.booked(ps, d) {
		return free.Intersect(ps.surplus(returned))
	}
	return free
}

// release is resources that become free at a known time.
type release struct {
	at        moment
	resources resource.Resources
	plain     bool // of a plain offer, which may yet be accepted
}

// releases returns what will become free on a slave at known times, the earliest first.
func (c *Core) releases(s *slave) (out []release) {
	for slot := s.tasks.head; slot != 0 && len(c.terms) > 0; {
		t := c.tasks.records.get(slot)
		if x := c.terms[slot]; x != nil && x.end != 0 && t.has(taskHolds) && c.tick < x.end+moment(overdue) {
			out = append(out, release{at: x.end, resources: c.tasks.resources.of(t.resources).NonShared()})
		}
		slot = t.slaveNext
	}
	for _, number := range s.offers {
		switch o, _ := c.offers.Get(number); {
		case o.grant == nil && c.cfg.OfferTimeout > 0:
			out = append(out, release{o.made + moment(offerMaturity), o.resources.NonShared(), true})
		case o.grant != nil && o.grant.duration > 0:
			out = append(out, release{at: endOfGrant(o.made, o.grant.duration), resources: o.resources.NonShared()})
		}
	}
	slices.SortStableFunc(out, func(a, b release) int { return cmp.Compare(a.at, b.at) })
	c.planner.work += costRefresh + 3*s.tasks.count + 15*len(out)
	return out
}

// refreshPlanned computes the surplus of a planned slave and restricts plain offers to it. It
// drops a plan that cannot be kept, and reports whether the plan stands.
func (c *Core) refreshPlanned(ps *planSlave, s *slave) bool {
	p, pl := &c.planner, ps.plan
	if !ps.open || !s.info.Resources.Contains(ps.need) {
		c.dropPlan(pl)
		return false
	}
	sure := p.alloc.Free(s.info.ID)
	var offered resource.Resources
	switch {
	case pl.kind == planPreempt:
		sure = sure.Add(c.beingKilled(s))
	case pl.start != 0:
		for _, r := range c.releases(s) {
			switch {
			case r.plain:
				offered = offered.Add(r.resources)
			case r.at <= pl.start:
				sure = sure.Add(r.resources)
			}
		}
		if !sure.Add(offered).Contains(ps.need) {
			c.dropPlan(pl)
			return false
		}
	}
	ps.sure = sure
	p.alloc.Restrict(s.info.ID, ps.surplus(nil))
	return true
}

// reserve makes a plan for a demand that does not fit now.
func (c *Core) reserve(d *demand) {
	p := &c.planner
	if until := max(d.restUntil, d.client.owner.noPlanUntil); until > c.tick {
		p.wake(until)
		return
	}
	switch limit, headroom := quotaLack(c.rooms(d), d.next()); {
	case len(limit) > 0:
		c.reserveRoom(d, planLimit)
		return
	case len(headroom) > 0 && p.free.covers(&d.least):
		c.reserveRoom(d, planHeadroom)
		return
	}
	slaves := c.planCandidates(d, nil)
	pl := c.planByDeadlines(d, slaves)
	if pl == nil && c.tick < p.restUntil {
		p.wake(p.restUntil)
		return
	}
	if pl == nil {
		pl = c.planByRoom(d, slaves)
	}
	if pl != nil {
		pl.contested = p.alloc.Takers() > 0 && p.alloc.Ahead(d.client.Client)
		c.addPlan(pl)
	}
}

// reserveRoom keeps smaller demands from using, again and again, the quota room that an earlier one
// waits for.
func (c *Core) reserveRoom(d *demand, kind planKind) {
	taken := func(pl *plan) bool {
		return pl.demand.client.Role == d.client.Role || kind == planHeadroom && pl.kind == planHeadroom
	}
	if plans := c.planner.plans; len(plans) < maxPlans/2 && !slices.ContainsFunc(plans, taken) {
		c.addPlan(&plan{demand: d, kind: kind, need: d.next()})
	}
}

// planCandidates returns slaves that a demand could be planned on, enough for a choice.
func (c *Core) planCandidates(d *demand, own *plan) (slaves []uint32) {
	p := &c.planner
	usable := func(n uint32) bool { return p.slaves[n].plan == nil || p.slaves[n].plan == own }
	seen := map[uint32]bool{}
	add := func(n uint32) {
		if !seen[n] {
			seen[n], slaves = true, append(slaves, n)
		}
	}
	// One placement on the empty cluster is among them, whatever the constraints are.
	f := c.newFit(d, d.planSize(), func(n uint32) resource.Resources { return c.slaves.get(n).info.Resources.NonShared() })
	if !f.pack(func(u *unit, yield func(uint32) bool) {
		c.eachSlave(u, p.cursor, func(n uint32) bool { return !usable(n) || yield(n) })
	}) {
		return nil
	}
	for i := range f.slots {
		add(f.slots[i].slave)
	}
	if own != nil {
		for i := range own.slots {
			add(own.slots[i].slave)
		}
	}
	most := len(slaves) + planLook + 2*len(f.slots)
	f = c.newFit(d, d.planSize(), nil)
	order := f.order()
	for _, i := range order[:min(len(order), 4)] {
		u, limit := &d.units[i], len(slaves)+most/min(len(order), 4)
		c.eachSlave(u, p.cursor, func(n uint32) bool {
			if usable(n) && !seen[n] && f.allows(u, n) {
				add(n)
			}
			return len(slaves) < limit
		})
	}
	p.cursor = slaves[len(slaves)-1]
	return slaves
}

func among(slaves []uint32) func(*unit, func(uint32) bool) {
	return func(_ *unit, yield func(uint32) bool) {
		for _, n := range slaves {
			if !yield(n) {
				return
			}
		}
	}
}

// planByDeadlines finds the earliest start that the deadlines of running tasks allow; nil if
// they do not free enough.
func (c *Core) planByDeadlines(d *demand, slaves []uint32) *plan {
	p := &c.planner
	// For each slave, what is free after each of its releases.
	futures := make(map[uint32][]release, len(slaves))
	times := []moment{c.tick}
	for _, n := range slaves {
		s := c.slaves.get(n)
		future := []release{{at: c.tick, resources: p.alloc.Free(s.info.ID)}}
		for _, r := range c.releases(s) {
			last := &future[len(future)-1]
			if sum := last.resources.Add(r.resources); r.at <= last.at {
				last.resources = sum
			} else {
				future, times = append(future, release{at: r.at, resources: sum}), append(times, r.at)
			}
		}
		futures[n] = future
	}
	slices.Sort(times)
	times = slices.Compact(times)
	// Slaves that are busy now are planned first, so that what is free now stays usable.
	slaves = slices.Clone(slaves)
	slices.SortStableFunc(slaves, func(a, b uint32) int { return cmp.Compare(p.slaves[a].free[0], p.slaves[b].free[0]) })
	var best *plan
	try := func(i int) bool {
		at := func(n uint32) resource.Resources {
			future := futures[n]
			return future[sort.Search(len(future), func(j int) bool { return future[j].at > times[i] })-1].resources
		}
		f := c.newFit(d, d.planSize(), at)
		ok := f.pack(func(u *unit, yield func(uint32) bool) {
			for _, n := range slaves {
				p.work += 4
				if a := amountsOf(at(n)); a.covers(&u.amounts) && !yield(n) {
					return
				}
			}
		})
		if ok {
			best = &plan{demand: d, slots: f.slots, start: times[i]}
		}
		return ok
	}
	if try(len(times) - 1) {
		sort.Search(len(times)-1, try) // the last success is the earliest
	}
	return best
}

// planByRoom chooses the slaves with the least to free, those of expired plans last.
func (c *Core) planByRoom(d *demand, slaves []uint32) *plan {
	p := &c.planner
	f := c.newFit(d, d.planSize(), func(n uint32) resource.Resources { return c.slaves.get(n).info.Resources.NonShared() })
	toFree := func(n uint32) (most float64) {
		ps := &p.slaves[n]
		for k, total := range ps.total {
			if want := min(d.least[k], total); want > ps.free[k] {
				most = max(most, float64(want-ps.free[k])/float64(want))
			}
		}
		if _, tried := slices.BinarySearch(d.tried, n); tried {
			most += 2
		}
		return most
	}
	slices.SortStableFunc(slaves, func(a, b uint32) int { return cmp.Compare(toFree(a), toFree(b)) })
	p.work += 20 * len(slaves)
	if !f.pack(among(slaves)) {
		return nil
	}
	if len(d.tried) >= len(slaves) {
		d.tried = nil
	}
	return &plan{demand: d, slots: f.slots}
}

func (c *Core) addPlan(pl *plan) {
	p, d := &c.planner, pl.demand
	d.plan, p.plans = pl, append(p.plans, pl)
	if pl.kind == planMain {
		p.main = pl
	}
	for i := range pl.slots {
		sl := &pl.slots[i]
		sl.left = nil
		pl.need = pl.need.Add(scalarsOf(sl.got))
		p.touch(sl.slave)
		p.slaves[sl.slave].plan, p.slaves[sl.slave].need = pl, sl.got.NonShared()
	}
	pl.improved = c.in(improveEvery)
	if pl.start != 0 {
		pl.expires = pl.start + moment(overdue)
	} else {
		pl.expires, pl.lack = c.in(backoff(planHold, d.expired, maxPlanHold)), c.planLack(pl)
	}
	c.refreshSlaves()
	pl.moved = false
	if d.plan == pl {
		c.showPlan(d)
	}
}

func (c *Core) dropPlan(pl *plan) {
	p := &c.planner
	pl.demand.plan = nil
	p.plans = slices.DeleteFunc(p.plans, func(o *plan) bool { return o == pl })
	if p.main == pl {
		p.main = nil
	}
	for i := range pl.slots {
		c.releaseSlave(pl.slots[i].slave)
	}
	c.showPlan(pl.demand)
	p.pass++ // what has failed may fit now
	p.changed()
}

func (c *Core) releaseSlave(n uint32) {
	p := &c.planner
	p.slaves[n].plan, p.slaves[n].need, p.slaves[n].sure = nil, nil, nil
	p.alloc.Unrestrict(c.slaves.get(n).info.ID)
	p.touch(n)
}

// planLack returns how much of what a plan needs is not free.
func (c *Core) planLack(pl *plan) (lack resource.Quantities) {
	switch pl.kind {
	case planLimit:
		lack, _ = quotaLack(c.rooms(pl.demand), pl.need)
	case planHeadroom:
		_, lack = quotaLack(c.rooms(pl.demand), pl.need)
	}
	for i := range pl.slots {
		sl := &pl.slots[i]
		free := c.freeWith(c.slaves.get(sl.slave), func(o *outstanding) bool { return o.grant == nil })
		missing, _ := sl.got.NonShared().Sub(free.Intersect(sl.got))
		lack = lack.Add(missing.Quantities())
		c.planner.work += costCut
	}
	return lack
}

// improveEvery is the least time between two searches for an earlier start.
const improveEvery = 250 * time.Millisecond

// improvePlan moves the main plan to an earlier start, or to busier slaves at the same start,
// after tasks have ended before their deadlines. It reports whether it did.
func (c *Core) improvePlan() bool {
	p := &c.planner
	old := p.main
	if old == nil || old.start == 0 || !old.moved {
		return false
	}
	if c.tick < old.improved {
		p.wake(old.improved)
		return false
	}
	before := p.work
	pl := c.planByDeadlines(old.demand, c.planCandidates(old.demand, old))
	next := c.in(improveEvery + time.Duration(p.work-before)*time.Microsecond)
	old.improved, old.moved = next, false
	if pl == nil || pl.start > old.start {
		return false
	}
	pl.contested = old.contested
	c.dropPlan(old)
	c.addPlan(pl)
	pl.improved = next
	return true
}

// servePlans grants the plans whose resources are free, and gives up those that have expired.
func (c *Core) servePlans() {
	p := &c.planner
	for _, pl := range slices.Clone(p.plans) {
		d := pl.demand
		if d.plan != pl || c.handOver(pl) {
			continue
		}
		if d.client.owner.pausedUntil <= c.tick && (pl.kind == planPreempt || !c.grantNow(d)) {
			c.grantPlanned(pl)
		}
		switch {
		case d.plan != pl:
		case d.client.owner.noPlanUntil > c.tick:
			c.dropPlan(pl)
		case len(pl.slots) == 0 && len(c.planLack(pl)) == 0 && p.main == nil:
			c.dropPlan(pl) // it needs slaves now
		case pl.expires <= c.tick:
			c.expirePlan(pl)
		}
		c.refreshSlaves()
	}
}

// yields reports whether a plan lets plain offers go first. Below its fair share a demand does so
// only once, or a stream of small tasks could break its plans for ever.
func (c *Core) yields(pl *plan) bool {
	return pl.contested && (!pl.demand.yielded || c.planner.alloc.HasShare(pl.demand.client.Client))
}

// handOver gives a plan up for a newer demand of higher priority in the same role that needs one,
// and reports whether it did. The role keeps its turn.
func (c *Core) handOver(pl *plan) bool {
	rivals := pl.outranked
	pl.outranked = nil
	slices.SortFunc(rivals, compareDemands)
	for _, d := range rivals {
		o := d.client.owner
		if d.gone || d.plan != nil || d.priority <= pl.demand.priority || max(d.restUntil, o.noPlanUntil, o.pausedUntil) > c.tick {
			continue
		}
		for c.planner.work <= maxPlanWork && c.grantNow(d) {
		}
		if d.waiting == 0 || !c.checkFeasible(d) {
			continue
		}
		if pl.demand.plan != pl {
			return true
		}
		c.dropPlan(pl)
		c.refreshSlaves()
		if !c.grantNow(d) && !c.preemptFor(d) && c.planner.main == nil {
			c.reserve(d)
		}
		return true
	}
	return pl.demand.plan != pl
}

// grantPlanned grants a plan exactly as it was made: a gang when all its slots are free, another
// demand slot by slot.
func (c *Core) grantPlanned(pl *plan) {
	p, d := &c.planner, pl.demand
	if d.gang && !p.free.covers(&d.least) {
		return
	}
	var ready, rest []slot
	f := c.newFit(d, d.waiting, nil)
	for _, sl := range pl.slots {
		s := c.slaves.get(sl.slave)
		for i, n := range sl.units {
			f.want[i] -= n
			if n > 0 && (f.want[i] < 0 || !f.allows(&d.units[i], sl.slave) || f.spreadRoom(&d.units[i], s) < n) {
				c.dropPlan(pl) // the demand has changed
				return
			}
		}
		if c.freeWith(s, c.mature).Contains(sl.got.NonShared()) {
			ready = append(ready, sl)
		} else if d.gang {
			return
		} else {
			rest = append(rest, sl)
		}
	}
	var need resource.Quantities
	for i := range ready {
		need = need.Add(scalarsOf(ready[i].got.NonRevocable().Unreserved()))
	}
	limit, headroom := quotaLack(c.rooms(d), need)
	if len(ready) == 0 || len(limit) > 0 || len(headroom) > 0 && pl.kind != planPreempt ||
		len(ready) > c.cfg.MaxOffers-len(c.frameworks.get(d.client.owner.framework).offers) || c.yields(pl) && c.offerAhead(d, ready) || d.plan != pl {
		return
	}
	pl.slots, pl.need = rest, pl.need.Sub(need)
	for i := range ready {
		c.releaseSlave(ready[i].slave)
	}
	c.grantSlots(d, ready, true)
	if len(rest) == 0 && d.plan == pl {
		c.dropPlan(pl)
	}
}

func (c *Core) expirePlan(pl *plan) {
	p, d := &c.planner, pl.demand
	hold := backoff(planHold, d.expired, maxPlanHold)
	if lack := c.planLack(pl); pl.start == 0 && lack.Fits(pl.lack) && !lack.Equal(pl.lack) {
		pl.expires, pl.lack = c.in(hold), lack
		return
	}
	d.expired++
	d.restUntil = c.in(hold)
	if pl.kind == planMain {
		p.restUntil = c.in(planRest)
	}
	for i := range pl.slots {
		d.tried = append(d.tried, pl.slots[i].slave)
	}
	slices.Sort(d.tried)
	d.tried = slices.Compact(d.tried)
	c.note(Note{Event: "plan expired", Framework: d.client.Framework, Text: string(d.id)})
	c.dropPlan(pl)
}
