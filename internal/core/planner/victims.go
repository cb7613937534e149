package planner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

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
	p       *Planner
	d       *demand
	role    string // whose claim it is
	claim   claim
	force   bool  // disruption budgets are ignored
	budgets bool  // one of them has kept a task from being a victim
	gangs   bool  // a gang that straddles its role's guarantee may be a victim
	spared  bool  // such a gang was passed over
	own     *plan // the demand's slow preemption, which a result would replace
	// wait is how long its victims may take, and tooSlow the shortest wait of a task that it has
	// passed over for that; zero if there was none.
	wait, tooSlow time.Duration
	fit           *fit
	victims       []*Task
	chosen        map[uint32]bool
	tasks         map[uint32][]Task             // by slave
	freed         map[uint32]resource.Resources // by slave, for those that the fit has not used yet
	usage         map[string]*usage
	spare         map[uint32]int // by budget
	// For quotas: what the units placed so far take, and what the victims give back, in all and of the demand's role.
	taken, released, releasedOwn resource.Quantities
}

// usage is what a role will have once offers are back, kills are done and plans are served.
type usage struct {
	held, consumed resource.Quantities
	fairShare      float64
}

func (p *Planner) newSearch(d *demand, role string, claim claim) *search {
	return &search{p: p, d: d, role: role, claim: claim, own: d.preemptPlan(), chosen: map[uint32]bool{}, tasks: map[uint32][]Task{},
		freed: map[uint32]resource.Resources{}, usage: map[string]*usage{}, spare: map[uint32]int{}}
}

func (h *search) tasksOn(n uint32) []Task {
	if _, ok := h.tasks[n]; !ok {
		h.tasks[n] = h.p.listTasks(OnSlave, n, nil)
	}
	return h.tasks[n]
}

// endsSoon reports whether waiting for a task is better than killing another.
func (h *search) endsSoon(t *Task) bool {
	return t.End != 0 && t.End <= h.p.now+preemptPatience && h.p.now < t.End+preemptPatience
}

// leaving returns what the tasks of a slave hold that are killed and leave in time, and those that end soon.
func (h *search) leaving(n uint32) (killed, ending resource.Resources) {
	tasks := h.tasksOn(n)
	for i := range tasks {
		if t := &tasks[i]; t.Killed && h.leavesInTime(t) {
			killed = killed.Add(t.Resources.NonShared())
		} else if !t.Killed && h.endsSoon(t) {
			ending = ending.Add(t.Resources.NonShared())
		}
	}
	return killed, ending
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
	p := h.p
	now := p.roleUsage(role)
	u := &usage{now.Held, now.Consumed, now.FairShare}
	for o := range p.plainOffers {
		if within(o.Role, role) {
			u.release(o.Resources)
		}
	}
	for _, t := range p.listTasks(Evicted, 0, nil) {
		if within(t.Role, role) && !h.canHurry(&t) {
			u.release(t.Resources)
		}
	}
	for _, pl := range p.plans {
		if pl.kind == planPreempt && pl != h.own && within(pl.who.Role, role) {
			u.held, u.consumed = u.held.Add(pl.need), u.consumed.Add(pl.need)
		}
	}
	h.usage[role] = u
	return u
}

func (u *usage) release(r resource.Resources) {
	u.held, u.consumed = u.held.Sub(scalarsOf(r)), u.consumed.Sub(chargeOf(r))
}

// entitled reports whether the claim covers so much more.
func (h *search) entitled(more resource.Quantities) bool {
	switch h.claim {
	case claimGuarantee:
		guarantee := h.p.cluster.Role(h.role).Guarantee
		if !slices.ContainsFunc(guarantee, func(g resource.Quantity) bool { return g.Amount > 0 && more.Get(g.Name) > 0 }) {
			return false
		}
		after := h.usageOf(h.role).consumed.Add(more)
		return !slices.ContainsFunc(guarantee, func(g resource.Quantity) bool { return more.Get(g.Name) > 0 && after.Get(g.Name) > g.Amount })
	case claimShare:
		u := h.usageOf(h.role)
		return h.p.dominantShare(u.held.Add(more)) <= u.fairShare+shareSlack
	}
	return true
}

// shareSlack absorbs the rounding of shares.
const shareSlack = 1e-9

// runWithin is run for one wait. A gang that straddles its role's guarantee is the last resort:
// without it, a guarantee that was lent to a gang would not come back.
func (h *search) runWithin() *search {
	if found := h.find(); found != nil || !h.spared {
		return found
	}
	again := h.again()
	again.gangs = true
	found := again.find()
	h.learn(again)
	return found
}

func (h *search) find() *search {
	p, d := h.p, h.d
	if d.gang && !h.entitled(d.needs()) {
		return nil
	}
	all := func(u *unit, yield func(uint32) bool) { p.eachSlave(u, p.cursor, yield) }
	if len(d.colocate) == 0 {
		if !h.place(all) {
			return nil
		}
		return h
	}
	var best *search
	var least cost
	domains := p.domains(d, all)
	for _, domain := range domains[:min(len(domains), maxDomains)] {
		one := h.again()
		if one.place(among(domain)) {
			if c := one.costOf(one.victims); best == nil || cmp.Or(cmp.Compare(c.lost, least.lost), cmp.Compare(c.tasks, least.tasks)) < 0 {
				best, least = one, c
			}
		}
		h.learn(one)
	}
	return best
}

func (h *search) place(slaves slaveSource) bool {
	p, d := h.p, h.d
	most := maxPreemptUnits
	if d.gang {
		most = d.waiting
	}
	free := func(n uint32) resource.Resources {
		return minus(p.freeWith(n, func(o Offer) bool { return o.Grant == nil && !p.cfg.KeepOffers }), h.keptFrom(n))
	}
	h.fit = p.newFit(d, nil, most, func(n uint32) resource.Resources {
		killed, ending := h.leaving(n)
		return h.besidePreemptions(n, free(n).Add(killed).Add(ending)).Add(h.freed[n])
	})
	h.fit.replacePlans(most)
	var placed resource.Quantities
	for _, i := range h.fit.order() {
		u := &d.units[i]
		var options []option
		for first := true; h.fit.wants(i); first = false {
			if next := placed.Add(u.quantities()); !d.gang && !h.entitled(next) {
				break
			}
			if first {
				options = h.options(u, min(h.fit.want[i], h.fit.most), slaves)
			}
			if !h.placeOne(i, &options) {
				break
			}
			placed = placed.Add(u.quantities())
		}
		if d.gang && h.fit.want[i] > 0 {
			return false
		}
	}
	// Without victims, the plan is only of use to replace a slow one, to keep what is about to be
	// free, or to take reserved slaves over.
	useful := func(sl slot) bool {
		killed, ending := h.leaving(sl.slave)
		keepsEnding := len(ending) > 0 && !free(sl.slave).Add(killed).Contains(sl.got.NonShared())
		takesOver := slices.ContainsFunc(p.slaves.at(sl.slave).bookings, func(b booking) bool { return b.plan.demand != d })
		return keepsEnding || takesOver || h.waitsForSlowTask(sl.slave)
	}
	return h.fit.found() && (len(h.victims) > 0 || h.own != nil || slices.ContainsFunc(h.fit.slots, useful))
}

// mayUse reports whether the search may plan on a slave. A claim of a role goes before the plans of
// other roles, and a priority before those of a lower one.
func (h *search) mayUse(n uint32) bool {
	return !slices.ContainsFunc(h.p.slaves.at(n).bookings, func(b booking) bool {
		switch pl := b.plan; {
		case pl.demand == h.d || pl.kind == planKept: // see keptFrom
			return false
		case pl.kind == planPreempt: // one that is about to start is waited for
			return h.leavesAlone(pl) && pl.start <= h.p.now+preemptPatience
		case h.claim != claimPriority:
			return false
		case pl.demand != nil && pl.who.Role == h.d.client.Role && pl.demand.priority < h.d.priority:
			return false
		default: // it stays, so the demand must be over by then
			return pl.kind != planTimed || after(h.p.now+preemptPatience, h.d.span) > pl.start
		}
	})
}

// option is a way to place one unit on a slave.
type option struct {
	slave   uint32
	victims []*Task
	cost    cost
}

// options returns ways to place a unit, one for each slave that it looks at.
func (h *search) options(u *unit, units int, slaves slaveSource) (list []option) {
	p := h.p
	looked, last := 0, p.cursor
	slaves(u, func(n uint32) bool {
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
		h.p.work.charge(len(*options))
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
		extra, ok := h.forQuota(u, o)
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
	s := h.p.info(n)
	left := h.fit.leftOn(n)
	fits := func(groups [][]*Task) bool {
		have := left
		for _, t := range slices.Concat(groups...) {
			if t.Slave == n {
				have = have.Add(t.Resources.NonShared())
			}
		}
		count, _ := h.fit.cut(u, s, have, 1)
		return count == 1
	}
	if fits(nil) {
		return option{slave: n}, true
	}
	var groups [][]*Task
	enough := false
	for _, g := range h.candidates(n) {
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

// forQuota checks that quotas leave room for one more unit once victims have ended. Inside a role
// it returns further victims, on any slave, if the role's limit needs them.
func (h *search) forQuota(u *unit, o option) (extra []*Task, ok bool) {
	p, role, victims := h.p, h.d.client.Role, o.victims
	rooms := p.roomsFor(h.d, nil, true)
	if rooms == nil {
		return nil, true
	}
	limit, headroom := quotaLack(rooms, h.taken.Add(chargeOf(u.resources)))
	limit, headroom = limit.Sub(h.releasedOwn), headroom.Sub(h.released)
	if len(limit) > 0 {
		limit = limit.Sub(h.ownKeptUsed(u, o))
	}
	credit := func(tasks []*Task) {
		for _, t := range tasks {
			charge := chargeOf(t.Resources)
			headroom = headroom.Sub(charge)
			if t.Role == role {
				limit = limit.Sub(charge)
			}
		}
	}
	credit(victims)
	if h.claim == claimPriority && len(limit) > 0 {
		groups, looked := [][]*Task{victims}, 0
		p.eachSlave(&unit{}, 0, func(n uint32) bool {
			for _, g := range h.candidates(n) {
				first := chargeOf(g[0].Resources)
				if !limit.Sub(first).Equal(limit) && !slices.ContainsFunc(slices.Concat(groups...), func(t *Task) bool { return t.Number == g[0].Number }) && h.permits(append(groups, g)) {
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
func (h *search) take(tasks []*Task) {
	for _, t := range tasks {
		held := t.Resources
		if t.Budget != 0 && t.Serving {
			h.spare[t.Budget] = h.spareOf(t) - 1
		}
		if h.claim != claimPriority {
			for _, role := range lineage(t.Role) {
				h.usageOf(role).release(held)
			}
		}
		if at, ok := h.fit.index[t.Slave]; ok {
			h.fit.slots[at].left = h.fit.slots[at].left.Add(held.NonShared())
		} else {
			h.freed[t.Slave] = h.freed[t.Slave].Add(held.NonShared())
		}
		h.released = h.released.Add(chargeOf(held))
		if t.Role == h.d.client.Role {
			h.releasedOwn = h.releasedOwn.Add(chargeOf(held))
		}
		h.chosen[t.Number], h.victims = true, append(h.victims, t)
	}
}
