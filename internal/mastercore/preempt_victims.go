package mastercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// claim is the ground on which a demand preempts.
type claim uint8

const (
	claimGuarantee claim = iota // its role is within its guarantee
	claimShare                  // its role is within its fair share
	claimPriority               // the victims are of its role and of lower priority
)

// search is one search for victims. It changes nothing outside itself. All maps are looked up only.
type search struct {
	c       *Core
	d       *demand
	role    string // whose claim it is
	claim   claim
	fit     *fit
	victims []uint32
	chosen  map[uint32]bool
	freed   map[uint32]resource.Resources // by slave, for those that the fit has not used yet
	usage   map[string]*usage
	spare   map[*taskSet]int
	// For quotas: what the units placed so far take, and what the victims give back, in all and of the demand's role.
	taken, released, releasedOwn resource.Quantities
}

// usage is what a role will have once offers are back, kills are done and plans are served.
type usage struct {
	held, consumed resource.Quantities
	fairShare      float64
}

func (c *Core) newSearch(d *demand, role string, claim claim) *search {
	return &search{c: c, d: d, role: role, claim: claim, chosen: map[uint32]bool{}, freed: map[uint32]resource.Resources{},
		usage: map[string]*usage{}, spare: map[*taskSet]int{}}
}

func (h *search) reason() string {
	switch h.claim {
	case claimGuarantee:
		return "role " + h.role + " reclaims its guarantee"
	case claimShare:
		return "role " + h.role + " reclaims its fair share"
	}
	return fmt.Sprintf("it has priority %d in role %s", h.d.priority, h.role)
}

func (h *search) usageOf(role string) *usage {
	if u := h.usage[role]; u != nil {
		return u
	}
	c := h.c
	now := c.planner.alloc.Usage(role)
	u := &usage{now.Held, now.Consumed, now.FairShare}
	c.offers.Scan(func(_ uint64, o *outstanding) bool {
		if o.grant == nil && within(o.role, role) {
			u.release(o.resources)
		}
		return true
	})
	c.sweepEvicted()
	for _, e := range c.evicted {
		if t := c.tasks.records.get(e.slot); t.has(taskHolds) && within(c.roleOf(t), role) {
			u.release(c.tasks.resources.of(t.resources))
		}
	}
	for _, pl := range c.planner.plans {
		if pl.kind == planPreempt && within(pl.demand.client.Role, role) {
			u.held, u.consumed = u.held.Add(pl.need), u.consumed.Add(pl.need)
		}
	}
	c.planner.work += costGrant + 2*c.offers.Len() + 10*len(c.evicted)
	h.usage[role] = u
	return u
}

// evictedTask is a task that the master has killed. It has ended when its slot has other terms.
type evictedTask struct {
	slot  uint32
	terms *terms
}

func (u *usage) release(r resource.Resources) {
	u.held, u.consumed = u.held.Sub(scalarsOf(r)), u.consumed.Sub(chargeOf(r))
}

// chargeOf returns what holding r adds to a role's consumption: reservations count already.
func chargeOf(r resource.Resources) resource.Quantities {
	return scalarsOf(r.NonRevocable().Unreserved())
}

// entitled reports whether the claim covers so much more.
func (h *search) entitled(more resource.Quantities) bool {
	switch h.claim {
	case claimGuarantee:
		guarantee := h.c.role(h.role).Guarantee
		if !slices.ContainsFunc(guarantee, func(g resource.Quantity) bool { return g.Amount > 0 && more.Get(g.Name) > 0 }) {
			return false
		}
		after := h.usageOf(h.role).consumed.Add(more)
		return !slices.ContainsFunc(guarantee, func(g resource.Quantity) bool { return more.Get(g.Name) > 0 && after.Get(g.Name) > g.Amount })
	case claimShare:
		u := h.usageOf(h.role)
		return h.c.planner.alloc.DominantShare(u.held.Add(more)) <= u.fairShare+shareSlack
	}
	return true
}

// shareSlack absorbs the rounding of shares.
const shareSlack = 1e-9

// run returns the search if it has found a place for the demand, and nil otherwise.
func (h *search) run() *search {
	c, d := h.c, h.d
	p := &c.planner
	if d.gang && !h.entitled(d.needs()) {
		return nil
	}
	most := maxPreemptUnits
	if d.gang {
		most = d.waiting
	}
	h.fit = c.newFit(d, most, func(n uint32) resource.Resources {
		s := c.slaves.get(n)
		return c.freeWith(s, func(o *outstanding) bool { return o.grant == nil && c.cfg.OfferTimeout > 0 }).Add(c.beingKilled(s)).Add(h.freed[n])
	})
	var placed resource.Quantities
	for _, i := range h.fit.order() {
		u := &d.units[i]
		var options []option
		for first := true; h.fit.wants(i); first = false {
			if next := placed.Add(u.quantities()); !d.gang && !h.entitled(next) {
				break
			}
			if first {
				options = h.options(u, min(h.fit.want[i], h.fit.most))
			}
			if !h.placeOne(i, &options) {
				break
			}
			placed = placed.Add(u.quantities())
		}
		if d.gang && h.fit.want[i] > 0 {
			return nil
		}
	}
	if !h.fit.found() {
		return nil
	}
	// Without victims, the plan is only of use to take reserved slaves over.
	overrides := slices.ContainsFunc(h.fit.slots, func(sl slot) bool { pl := p.slaves[sl.slave].plan; return pl != nil && pl != d.plan })
	if len(h.victims) == 0 && !overrides {
		return nil
	}
	return h
}

// mayUse reports whether the search may plan on a slave. A claim of a role goes before the main plan
// of another role, and a priority before that of a lower one.
func (h *search) mayUse(n uint32) bool {
	pl := h.c.planner.slaves[n].plan
	switch {
	case pl == nil || pl == h.d.plan:
		return true
	case pl.kind == planPreempt:
		return false
	case pl.demand.client.Role == h.d.client.Role:
		return h.claim != claimPriority || pl.demand.priority < h.d.priority
	}
	return h.claim != claimPriority
}

// option is a way to place one unit on a slave.
type option struct {
	slave   uint32
	victims []uint32
	cost    cost
}

// cost orders victims and sets of them: the lowest is taken first.
type cost struct {
	firm     int // tasks that are not revocable, at most 1
	priority int // the highest
	lost     float64
	tasks    int
}

func (a cost) compare(b cost) int {
	return cmp.Or(cmp.Compare(min(a.tasks, 1), min(b.tasks, 1)), cmp.Compare(a.firm, b.firm), cmp.Compare(a.priority, b.priority),
		cmp.Compare(a.lost, b.lost), cmp.Compare(a.tasks, b.tasks))
}

// costOf counts lost work as running time times dominant share.
func (h *search) costOf(slots []uint32) cost {
	c := h.c
	out := cost{priority: -offer.MaxPriority, tasks: len(slots)}
	for _, slot := range slots {
		t := c.tasks.records.get(slot)
		r := c.tasks.resources.of(t.resources)
		if len(r.Revocable()) == 0 {
			out.firm = 1
		}
		var ran time.Duration
		if x := c.terms[slot]; x != nil {
			out.priority, ran = max(out.priority, x.priority), time.Duration(c.tick-x.started)
		} else {
			out.priority = max(out.priority, 0)
			if t.time != 0 { // its latest status is all that is known
				ran = max(0, c.now.Sub(epoch.Add(time.Duration(t.time))))
			}
		}
		out.lost += float64(ran.Seconds() * c.planner.alloc.DominantShare(scalarsOf(r)))
		c.planner.work += costCut
	}
	return out
}

// options returns ways to place a unit, one for each slave that it looks at.
func (h *search) options(u *unit, units int) (list []option) {
	p := &h.c.planner
	looked, last := 0, p.cursor
	h.c.eachSlave(u, p.cursor, func(n uint32) bool {
		if h.mayUse(n) && h.fit.allows(u, n) {
			looked, last = looked+1, n
			if o, ok := h.option(u, n); ok {
				list = append(list, o)
			}
		}
		return looked < maxPreemptLook+2*units && len(list) < planLook+2*units
	})
	p.cursor = last
	return list
}

// placeOne places one unit where that costs least.
func (h *search) placeOne(i int, options *[]option) bool {
	u := &h.d.units[i]
	for len(*options) > 0 {
		best := 0
		for j := range *options {
			if (*options)[j].cost.compare((*options)[best].cost) < 0 {
				best = j
			}
		}
		h.c.planner.work += len(*options)
		// Earlier choices may have changed it.
		was := (*options)[best]
		o, ok := h.option(u, was.slave)
		if !ok || !h.fit.allows(u, was.slave) {
			*options = slices.Delete(*options, best, best+1)
			continue
		}
		(*options)[best] = o
		if o.cost.compare(was.cost) > 0 {
			continue
		}
		extra, ok := h.forQuota(u, o.victims)
		if !ok {
			return false
		}
		h.take(append(o.victims, extra...))
		h.taken = h.taken.Add(chargeOf(u.resources))
		return h.fit.put(i, o.slave, 1) == 1
	}
	return false
}

// option finds the cheapest victims that make room for a unit on a slave.
func (h *search) option(u *unit, n uint32) (option, bool) {
	c, s := h.c, h.c.slaves.get(n)
	left := h.fit.leftOn(n)
	fits := func(groups [][]uint32) bool {
		have := left
		for _, slot := range slices.Concat(groups...) {
			if t := c.tasks.records.get(slot); t.slave == n {
				have = have.Add(c.tasks.resources.of(t.resources).NonShared())
			}
		}
		count, _ := h.fit.cut(u, s, have, 1)
		return count == 1
	}
	if fits(nil) {
		return option{slave: n}, true
	}
	var groups [][]uint32
	enough := false
	for _, g := range h.candidates(s) {
		if h.permits(append(groups, g)) {
			groups = append(groups, g)
			if enough = fits(groups); enough {
				break
			}
		}
	}
	if !enough {
		return option{}, false
	}
	// Spare those that turned out not to be needed, the most costly first.
	for i := len(groups) - 2; i >= 0; i-- {
		if rest := slices.Delete(slices.Clone(groups), i, i+1); fits(rest) {
			groups = rest
		}
	}
	victims := slices.Concat(groups...)
	return option{n, victims, h.costOf(victims)}, true
}

// candidates returns the tasks of a slave that the claim reaches, each with its gang, the cheapest first.
func (h *search) candidates(s *slave) [][]uint32 {
	const most = 256 // groups
	c := h.c
	type group struct {
		slots []uint32
		cost  cost
	}
	var groups []group
	var gangs []*taskSet
	for slot := s.tasks.head; slot != 0 && len(groups) < most; slot = c.tasks.records.get(slot).slaveNext {
		c.planner.work += costAllows
		if !h.alive(slot) || !h.reaches(slot) {
			continue
		}
		slots := []uint32{slot}
		if x := c.terms[slot]; x != nil && x.gang.set != nil {
			if slices.Contains(gangs, x.gang.set) {
				continue
			}
			gangs = append(gangs, x.gang.set)
			slots = slices.DeleteFunc(slices.Clone(x.gang.set.slots), func(member uint32) bool { return !h.alive(member) })
			if slices.ContainsFunc(slots, func(member uint32) bool { return !h.reaches(member) }) {
				continue
			}
		}
		groups = append(groups, group{slots, h.costOf(slots)})
	}
	slices.SortStableFunc(groups, func(a, b group) int { return a.cost.compare(b.cost) })
	out := make([][]uint32, len(groups))
	for i := range groups {
		out[i] = groups[i].slots
	}
	return out
}

func (h *search) alive(slot uint32) bool {
	_, killed := h.c.killing[slot]
	return h.c.tasks.records.get(slot).has(taskHolds) && !killed && !h.chosen[slot]
}

// reaches reports whether the claim is good against a task, amounts aside.
func (h *search) reaches(slot uint32) bool {
	c := h.c
	role := c.roleOf(c.tasks.records.get(slot))
	if h.claim == claimPriority {
		x := c.terms[slot]
		return role == h.role && (x == nil && h.d.priority > 0 || x != nil && x.priority < h.d.priority)
	}
	return !within(role, h.role) && !slices.ContainsFunc(c.planner.preempted, func(x preemption) bool {
		return x.by == role && x.of == h.d.client.Role && c.tick < x.at+moment(preemptTruce)
	})
}

// permits reports whether killing groups of tasks, in this order and after the victims so far,
// keeps all budgets and leaves their roles what is theirs.
func (h *search) permits(groups [][]uint32) bool {
	c := h.c
	disrupted := map[*taskSet]int{}
	after := map[string]usage{}
	for _, g := range groups {
		for _, slot := range g {
			c.planner.work += costCut
			if x := c.terms[slot]; x != nil && x.budget.set != nil && x.budget.set.least > 0 {
				// A task that is not serving yet may go only while the budget is met without it.
				set := x.budget.set
				if c.serving(slot) {
					disrupted[set]++
				}
				if disrupted[set] > h.spareOf(set) {
					return false
				}
			}
		}
		if h.claim != claimPriority && !h.exceeds(g, after) {
			return false
		}
	}
	return true
}

func (h *search) spareOf(set *taskSet) int {
	if _, ok := h.spare[set]; !ok {
		h.spare[set] = h.c.spare(set)
	}
	return h.spare[set]
}

// exceeds reports whether a task or gang is beyond what its role is entitled to, at each level
// that it does not share with the claiming role. It takes the group off after.
func (h *search) exceeds(group []uint32, after map[string]usage) bool {
	c := h.c
	var held resource.Resources
	for _, slot := range group {
		held = held.Add(c.tasks.resources.of(c.tasks.records.get(slot).resources))
	}
	roles := lineage(c.roleOf(c.tasks.records.get(group[0])))
	roles = slices.DeleteFunc(roles, func(r string) bool { return within(h.role, r) })
	for i, role := range roles {
		u, ok := after[role]
		if !ok {
			u = *h.usageOf(role)
		}
		if h.claim == claimShare && i == len(roles)-1 && c.planner.alloc.DominantShare(u.held) <= u.fairShare+shareSlack {
			return false
		}
		if !aboveGuarantee(c.role(role).Guarantee, u.consumed, chargeOf(held), len(group) == 1) {
			return false
		}
		u.release(held)
		after[role] = u
	}
	return len(roles) > 0 || h.claim == claimGuarantee
}

// aboveGuarantee reports whether a role may lose something. It must be above its guarantee in some
// kind that it loses, and fall below it in none, unless a single task straddles the guarantee.
func aboveGuarantee(guarantee, consumed, lost resource.Quantities, single bool) bool {
	named, above := false, false
	for _, g := range guarantee {
		have, less := consumed.Get(g.Name), lost.Get(g.Name)
		if less == 0 || g.Amount == 0 {
			continue
		}
		named, above = true, above || have > g.Amount
		if have >= g.Amount && have-less < g.Amount && !(single && have > g.Amount) {
			return false
		}
	}
	return above || !named
}

// forQuota checks that quotas leave room for one more unit once victims have ended. Inside a role
// it returns further victims, on any slave, if the role's limit needs them.
func (h *search) forQuota(u *unit, victims []uint32) (extra []uint32, ok bool) {
	c, role := h.c, h.d.client.Role
	rooms := c.roomsFor(h.d, true)
	if rooms == nil {
		return nil, true
	}
	limit, headroom := quotaLack(rooms, h.taken.Add(chargeOf(u.resources)))
	limit, headroom = limit.Sub(h.releasedOwn), headroom.Sub(h.released)
	credit := func(slots []uint32) {
		for _, slot := range slots {
			t := c.tasks.records.get(slot)
			charge := chargeOf(c.tasks.resources.of(t.resources))
			headroom = headroom.Sub(charge)
			if c.roleOf(t) == role {
				limit = limit.Sub(charge)
			}
			c.planner.work += costCut
		}
	}
	credit(victims)
	if h.claim == claimPriority && len(limit) > 0 {
		groups, looked := [][]uint32{victims}, 0
		c.eachSlave(&unit{}, 0, func(n uint32) bool {
			for _, g := range h.candidates(c.slaves.get(n)) {
				first := chargeOf(c.tasks.resources.of(c.tasks.records.get(g[0]).resources))
				if !limit.Sub(first).Equal(limit) && !slices.Contains(slices.Concat(groups...), g[0]) && h.permits(append(groups, g)) {
					groups = append(groups, g)
					credit(g)
				}
			}
			looked++
			return len(limit) > 0 && looked < maxPreemptLook
		})
		extra = slices.Concat(groups[1:]...)
	}
	return extra, len(limit) == 0 && len(headroom) == 0
}

// take makes tasks victims.
func (h *search) take(slots []uint32) {
	c := h.c
	for _, slot := range slots {
		t := c.tasks.records.get(slot)
		held := c.tasks.resources.of(t.resources)
		if x := c.terms[slot]; x != nil && x.budget.set != nil && c.serving(slot) {
			h.spare[x.budget.set] = h.spareOf(x.budget.set) - 1
		}
		if h.claim != claimPriority {
			for _, role := range lineage(c.roleOf(t)) {
				h.usageOf(role).release(held)
			}
		}
		if at, ok := h.fit.index[t.slave]; ok {
			h.fit.slots[at].left = h.fit.slots[at].left.Add(held.NonShared())
		} else {
			h.freed[t.slave] = h.freed[t.slave].Add(held.NonShared())
		}
		h.released = h.released.Add(chargeOf(held))
		if c.roleOf(t) == h.d.client.Role {
			h.releasedOwn = h.releasedOwn.Add(chargeOf(held))
		}
		h.chosen[slot], h.victims = true, append(h.victims, slot)
	}
}
