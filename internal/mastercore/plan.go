package mastercore

import (
	"cmp"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// planner decides which demand gets what. A pass runs after something has changed:
//
//  1. Plans whose resources have become free are granted.
//  2. Demands are granted in fair order until one does not fit. That one gets a plan.
//  3. The others are backfilled where they cannot delay a plan.
//
// Plain offers are made of what is left. Until the first demand of a reign, only the contention
// timer runs.
type planner struct {
	alloc   allocator.Planning              // nil if the allocator cannot plan
	owners  map[offer.FrameworkID]*demander // looked up
	started bool
	usage   roleUsage
	times   timeLimits

	slaves         []planSlave // by number
	dirty          []uint32
	byFree         btree.Map[uint64, struct{}] // open slaves by freeKey
	free, unbooked amounts                     // sums over slaves
	noRoom         []amounts                   // that no slave has free
	shape          uint64                      // counts the changes that can alter what is feasible
	cursor         uint32                      // where the next search for slaves to plan on begins
	reserving      int                         // open slaves with reservations, which quotas may not apply to

	plans     []*plan
	main      *plan  // the one plan that is neither for preemption nor for quota room
	restUntil moment // no plan with an unknown start before
	reclaims  int    // roles with a preempt mode
	preempted []preemption

	parked      []*demand // infeasible when last looked at; may hold some that are not parked any more
	parkedShape uint64
	unparkAt    moment

	pass       uint64
	passedAt   moment
	again      bool   // another pass is due
	unfinished int    // Steps that the current pass has taken without ending
	wakeAt     moment // of the next pass if nothing changes
	work       int    // of this Step
	candidates []candidate
	pending    []pendingOffers

	matured   uint64 // offers up to this number are not waited for any more
	contendAt moment
	contended uint64 // the offer at which checkContention goes on

	report report
	shown  btree.Map[uint64, *QueuedDemand] // by demand.number

	arrivals                              uint64
	demands, queued, waitingUnits, grants int
}

// Units of work, each about 20 ns, and how many one Step may use before it starts nothing new.
const (
	costAllows  = 5
	costFit     = 20
	costCut     = 30
	costRefresh = 40
	costGrant   = 200
	maxPlanWork = 100_000
)

const (
	// maxDepth bounds the demands that one pass looks at, and minDepth is each client's part of that
	// at least. The others get their turn when their status is reported.
	maxDepth, minDepth = 1024, 16
	// maxGrantSlots bounds the offers of one decision, except for a gang.
	maxGrantSlots = 256
	// maxPassSteps is for how many Steps plain offers wait for a pass to end.
	maxPassSteps = 16
)

// changed asks for a pass and for a report.
func (p *planner) changed() {
	if p.demands > 0 {
		p.again, p.report.stale = true, true
	}
}

// busy reports whether the planner wants a Tick at once.
func (p *planner) busy(moment) bool {
	return p.demands > 0 && (p.again || p.unfinished > 0 || len(p.report.order) > 0)
}

func (p *planner) wake(at moment) {
	if p.wakeAt == 0 || at < p.wakeAt {
		p.wakeAt = at
	}
}

// runPlanner does a bounded part of a pass, and reports whether plain offers may be made now.
func (c *Core) runPlanner() bool {
	p := &c.planner
	if p.wakeAt != 0 && p.wakeAt <= c.tick {
		p.wakeAt = 0
		p.changed()
	}
	if p.demands == 0 {
		p.again, p.unfinished, p.wakeAt, p.parked = false, 0, 0, nil
		p.report = report{}
		return true
	}
	p.work = 0
	if p.unfinished == 0 && p.again {
		p.pass++
		p.again, p.wakeAt, p.passedAt, p.unfinished = false, 0, c.tick, 1
	}
	if p.unfinished > 0 {
		again := p.again
		p.unfinished++
		if c.continuePass() {
			p.unfinished = 0
		}
		p.again = again // the pass has seen its own changes
	}
	if p.unfinished == 0 {
		c.runReport()
	}
	c.sendGrants()
	return p.unfinished%maxPassSteps == 0
}

// continuePass reports whether the pass has ended.
func (c *Core) continuePass() bool {
	p := &c.planner
	for len(p.dirty) > 0 {
		if p.work > maxPlanWork {
			return false
		}
		c.refreshNext()
	}
	c.unpark()
	c.servePlans()
	for p.work <= maxPlanWork {
		if p.main == nil && c.serveHead() {
			continue
		}
		if !c.backfill() {
			for _, pl := range p.plans {
				p.wake(pl.expires)
			}
			return true
		}
	}
	return false
}

// eachClient yields the clients that may be granted something, in fair order.
func (c *Core) eachClient(yield func(*demandClient) bool) {
	p := &c.planner
	p.alloc.Queue(func(who allocator.Client) bool {
		p.work += 2
		o := p.owners[who.Framework]
		if o.pausedUntil > c.tick || c.quotaHeld && slices.Contains(c.frameworks.get(o.framework).held, who.Role) {
			return true
		}
		return yield(o.client(who.Framework, who.Role))
	})
}

// depth returns the part of a client's queue that a pass looks at.
func (p *planner) depth(cl *demandClient) []*demand {
	return cl.queue[:min(len(cl.queue), max(minDepth, maxDepth/max(p.queued, 1)))]
}

// serveHead grants the first demand in fair order, or plans for it. It reports whether there was one.
func (c *Core) serveHead() bool {
	p := &c.planner
	var head *demand
	looked := 0
	c.eachClient(func(cl *demandClient) bool {
		for _, d := range p.depth(cl) {
			looked++
			if d.waiting > 0 && d.plan == nil && d.unplanned != p.pass {
				head = d
				break
			}
		}
		return head == nil && looked < maxDepth
	})
	p.work += looked
	if head == nil {
		return false
	}
	if !c.grantNow(head) {
		head.unplanned = p.pass
		if c.checkFeasible(head) && !c.preemptFor(head) {
			c.reserve(head)
		}
	}
	return true
}

// candidate is a demand that backfill may try.
type candidate struct {
	d    *demand
	role int // its place in the fair order, from 1
}

// backfill tries the demands behind the plans: the shortest first while a plan has a start, then
// all in fair order. It reports whether the order may have changed.
func (c *Core) backfill() bool {
	p := &c.planner
	list := c.collectCandidates()
	if len(list) > 0 && c.improvePlan() {
		list = c.collectCandidates()
	}
	defer clear(list)
	slices.SortStableFunc(list, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(b.d.priority, a.d.priority))
	})
	if c.backfillShortest(list) {
		return true
	}
	for _, one := range list {
		switch d := one.d; {
		case p.work > maxPlanWork:
			return true
		case c.grantNow(d):
			if p.queued > 1 || d.waiting > 0 || p.main == nil {
				return true
			}
		case c.mayPreempt(d) && c.checkFeasible(d) && c.preemptFor(d):
			return true
		}
	}
	return false
}

// backfillShortest grants the shortest demand that fits among those with their role's highest
// priority, and reports whether there was one. A demand that is not a gang could take all that
// comes free, so it is passed over once its framework has its fair share.
func (c *Core) backfillShortest(list []candidate) bool {
	p := &c.planner
	if p.main == nil || p.main.start == 0 {
		return false
	}
	var short []*demand
	var top candidate
	for _, one := range list {
		if one.role != top.role {
			top = one
		}
		if d := one.d; d.duration > 0 && d.priority == top.d.priority && d.failed != p.pass && c.freeFor(d).covers(&d.least) {
			short = append(short, d)
		}
	}
	slices.SortStableFunc(short, func(a, b *demand) int { return cmp.Compare(a.duration, b.duration) })
	const most = 8 // of those that are passed over
	passed := 0
	for _, d := range short {
		if p.work > maxPlanWork || passed == most {
			break
		}
		if !d.gang && p.queued > 1 && p.alloc.HasShare(d.client.Client) {
			passed++
		} else if c.grantNow(d) {
			return true
		}
	}
	return false
}

// freeFor returns how much of the cluster a demand may use at most.
func (c *Core) freeFor(d *demand) *amounts {
	p := &c.planner
	if d.plan != nil || p.main != nil && c.endsBefore(d, p.main) {
		return &p.free
	}
	return &p.unbooked
}

func (c *Core) collectCandidates() []candidate {
	p := &c.planner
	list := p.candidates[:0]
	looked, place, role := 0, 0, ""
	c.eachClient(func(cl *demandClient) bool {
		if cl.Role != role {
			place, role = place+1, cl.Role
		}
		for _, d := range p.depth(cl) {
			looked++
			if d.waiting > 0 && (d.failed != p.pass && p.free.covers(&d.least) || c.mayPreempt(d)) {
				list = append(list, candidate{d, place})
			}
		}
		return looked < maxDepth
	})
	p.work += looked + 4*len(list)
	p.candidates = list
	return list
}

// grantNow grants a demand what is free for it, and reports whether it or a framework that comes
// before it was offered anything.
func (c *Core) grantNow(d *demand) bool {
	p := &c.planner
	if d.failed == p.pass || d.waiting == 0 || d.parked {
		return false
	}
	f := c.fitNow(d)
	if f == nil {
		d.failed = p.pass
		return false
	}
	planned := d.plan != nil
	if (!planned || c.yields(d.plan)) && c.offerAhead(d, f.slots) {
		return true
	}
	c.grantSlots(d, f.slots, planned)
	if pl := d.plan; pl != nil && pl.kind != planPreempt {
		c.dropPlan(pl)
		c.refreshSlaves()
	}
	return true
}

// fitNow places a demand on what is free, or else on that and on mature plain offers.
func (c *Core) fitNow(d *demand) *fit {
	p := &c.planner
	slots := c.cfg.MaxOffers - len(c.frameworks.get(d.client.owner.framework).offers)
	if !c.freeFor(d).covers(&d.least) || slots <= 0 {
		return nil
	}
	if f := c.fitOn(d, slots, false); f != nil || c.offers.Len() == p.grants {
		return f
	}
	if f := c.fitOn(d, slots, true); f != nil {
		return f
	}
	limit, headroom := quotaLack(c.rooms(d), d.next())
	if len(limit) > 0 && c.rescindForQuota(d, limit, true) || len(limit) == 0 && len(headroom) > 0 && c.rescindForQuota(d, headroom, false) {
		return c.fitOn(d, slots, true)
	}
	return nil
}

func (c *Core) fitOn(d *demand, maxSlots int, offered bool) *fit {
	p := &c.planner
	avail := func(n uint32) resource.Resources {
		return c.roomFor(d, n, c.inOffers(c.slaves.get(n), func(o *outstanding) bool { return offered && c.mature(o) }))
	}
	slaves := func(u *unit, yield func(uint32) bool) {
		c.slavesWithRoom(u, false, func(n uint32) bool {
			ps := &p.slaves[n]
			return c.booked(ps, d) && !ps.unbooked.covers(&u.amounts) || yield(n)
		})
	}
	rooms := c.rooms(d)
	if limit, headroom := quotaLack(rooms, d.next()); len(limit)+len(headroom) > 0 && (d.gang || len(d.units) == 1) && p.reserving == 0 {
		return nil
	}
	for deal := d.spreads; ; deal = false {
		f := c.newFit(d, c.portion(d), avail)
		f.rooms, f.maxSlots = slices.Clone(rooms), maxSlots
		if !d.gang {
			f.maxSlots = min(maxSlots, maxGrantSlots)
		}
		if deal {
			f.deal()
		}
		if f.pack(slaves) {
			return f
		}
		if !deal || !d.gang || len(d.units) == 1 { // else packing may succeed where dealing has not
			return nil
		}
	}
}

// portion returns how many units of a demand one decision grants. With rivals it is a part of
// what is free, so that the fair order is consulted again before all is gone.
func (c *Core) portion(d *demand) int {
	p := &c.planner
	rivals := p.queued + p.alloc.Takers()
	if d.gang || rivals <= 1 {
		return d.waiting
	}
	fits := int64(offer.MaxUnitCount)
	for k, x := range d.least {
		if x > 0 {
			fits = min(fits, p.free[k]/x)
		}
	}
	return max(1, int(fits)/(4*rivals))
}

// offerAhead gives frameworks that use plain offers and come before a demand in the fair order
// their turn on the slaves that the demand would get. The turn on a slave lasts offerMaturity.
func (c *Core) offerAhead(d *demand, slots []slot) bool {
	p := &c.planner
	if p.alloc.Takers() == 0 || !p.alloc.Ahead(d.client.Client) {
		return false
	}
	c.allotments = c.allotments[:0]
	for i := range slots {
		ps, id := &p.slaves[slots[i].slave], c.slaves.get(slots[i].slave).info.ID
		if ps.turnEnds != 0 && ps.turnEnds <= c.tick {
			continue
		}
		if ps.plan != nil && ps.plan == d.plan {
			p.alloc.Unrestrict(id)
			p.touch(slots[i].slave)
		}
		before := len(c.allotments)
		c.allotments = p.alloc.RunAhead(c.now, d.client.Client, id, c.allotments)
		p.work += costGrant
		if len(c.allotments) > before && ps.turnEnds == 0 {
			ps.turnEnds = c.in(offerMaturity)
		}
	}
	made := len(c.allotments) > 0
	d.yielded = d.yielded || made && d.plan != nil
	c.offerAllotments()
	c.refreshSlaves()
	return made
}

// checkFeasible reports whether a demand would fit the empty cluster and its role's limits. One
// that would not is parked until slaves or quotas change.
func (c *Core) checkFeasible(d *demand) bool {
	p := &c.planner
	if d.feasible == p.shape || d.waiting == 0 {
		return true
	}
	if d.parked {
		return false
	}
	f := c.newFit(d, d.planSize(), func(n uint32) resource.Resources { return c.slaves.get(n).info.Resources.NonShared() })
	f.declined = true
	why := causeTooLarge
	if f.pack(func(u *unit, yield func(uint32) bool) { c.eachSlave(u, 0, yield) }) {
		if !c.overLimit(d, f.slots) {
			d.feasible = p.shape
			return true
		}
		why = causeOverLimit
	} else if len(d.grants) == 0 && c.relaxPreferences(d) {
		return c.checkFeasible(d)
	}
	if len(d.grants) > 0 { // they count in its spread, and may come back
		return false
	}
	if d.plan != nil {
		c.dropPlan(d.plan)
		c.refreshSlaves()
	}
	c.dequeue(d)
	if len(p.parked) == 0 {
		p.parkedShape = p.shape
	} else if len(p.parked) > 2*p.demands+maxDepth {
		p.parked = slices.DeleteFunc(p.parked, func(o *demand) bool { return !o.parked })
	}
	d.parked, p.parked = true, append(p.parked, d)
	c.requeueClient(d.client)
	if why == causeTooLarge && c.counts.recovering > 0 {
		why = causeRecovering
	}
	c.show(d, why, 0)
	return false
}

// planSize is how many units a reservation is for.
func (d *demand) planSize() int {
	if d.gang {
		return d.waiting
	}
	return 1
}

// overLimit reports whether slots hold more than a limit of the demand's role, or of one above it.
func (c *Core) overLimit(d *demand, slots []slot) bool {
	if c.roles.Len() == 0 {
		return false
	}
	var need resource.Quantities
	for i := range slots {
		need = need.Add(scalarsOf(slots[i].got.NonRevocable().Unreserved()))
	}
	for _, role := range append(resource.RoleAncestors(d.client.Role), d.client.Role) {
		if slices.ContainsFunc(c.role(role).Limit, func(l resource.Quantity) bool { return need.Get(l.Name) > l.Amount }) {
			return true
		}
	}
	return false
}

// unpark queues the infeasible demands again after slaves or quotas have changed.
func (c *Core) unpark() {
	p := &c.planner
	if len(p.parked) == 0 || p.parkedShape == p.shape {
		return
	}
	if c.tick < p.unparkAt {
		p.wake(p.unparkAt)
		return
	}
	p.unparkAt = c.in(time.Duration(len(p.parked)) * time.Millisecond)
	for _, d := range p.parked {
		if d.parked {
			d.parked = false
			c.enqueue(d)
			c.requeueClient(d.client)
			p.work += costFit
		}
	}
	p.parked = nil
}
