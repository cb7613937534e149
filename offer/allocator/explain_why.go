package allocator

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// explainSlave adds the findings about one client and one slave.
func (x *explainer) explainSlave(u *subject, s *slave) {
	before := x.found
	x.explainEligibility(u, s)
	v := x.preview(u, s, false)
	what := v.view.res
	fits := !v.empty && allocatable(u.min, v.got.qty) && allocatable(u.needs, v.got.qty)
	if fits {
		what = v.got.res
	} else {
		x.explainShortfall(u, s, &v)
	}
	if until, refused := x.findCoveringFilter(u, s, what); until != never && len(what) > 0 {
		x.add(u, s, Finding{Cause: Filtered, Resources: refused, Wait: time.Duration(until - x.now),
			Change: Change{Kind: WaitOrRevive, Role: u.c.role.name, Wait: time.Duration(until - x.now)}}, nil, until-x.now)
	}
	if x.found > before || u.blocked {
		return
	}
	q, guaranteed := x.findWinner(u, s)
	if q == nil {
		if guaranteed { // a run first allots the unmet guarantee, and the rest may go to another client
			v = x.preview(u, s, true)
			what = v.got.res
		}
		x.add(u, s, Finding{Cause: NextRun, Resources: what}, nil, 0)
		return
	}
	r := x.describeRival(u.c, q, s)
	r.Resources, r.guaranteed = nil, guaranteed
	x.add(u, s, Finding{Cause: OthersTurn, Rival: r, Change: x.suggestOvertake(u.c, q, guaranteed)}, q, 0)
}

// explainEligibility adds the findings that exclude the client from s regardless of free resources.
func (x *explainer) explainEligibility(u *subject, s *slave) {
	a, c := x.a, u.c
	if !s.activated {
		x.add(u, s, Finding{Cause: SlaveInactive, Change: Change{Kind: ActivateSlave, Slave: s.id}}, nil, 0)
	}
	if !a.whitelisted(s) {
		x.add(u, s, Finding{Cause: NotListed, Of: s.hostname, Change: Change{Kind: ListHost, Host: s.hostname}}, nil, 0)
	}
	switch pass, known := x.meetsConstraints(c, s); {
	case !known:
		x.add(u, s, Finding{Cause: NotCompared, Change: Change{Kind: AwaitTurn}}, nil, 0)
	case !pass:
		f := Finding{Cause: Constrained, Change: Change{Kind: RelaxConstraint, Role: c.role.name}}
		failed := int64(0)
		if x.compared < maxCompared {
			x.compared++
			miss, _ := c.constraint.rules.Nearest(constraintInput(s))
			f.Miss, failed = &miss, int64(miss.Failed)
		}
		x.add(u, s, f, nil, failed)
	}
	for i, name := range a.scarce {
		if (a.info(s.total).scarce&^c.requestedScarce)>>i&1 != 0 {
			x.add(u, s, Finding{Cause: ScarceKind, Of: name, Change: Change{Kind: AskFor, Role: c.role.name, Name: name}}, nil, 0)
		}
	}
	if s.remote && c.framework.caps&offer.RegionAware == 0 {
		x.add(u, s, Finding{Cause: Remote, Of: s.domain.Region, Capability: offer.RegionAware,
			Change: Change{Kind: AddCapability, Capability: offer.RegionAware}}, nil, 0)
	}
}

// explainShortfall adds the reasons why the free resources of s are too few for an offer.
func (x *explainer) explainShortfall(u *subject, s *slave, v *preview) {
	f, sets := Finding{Cause: BelowMinimum}, u.min
	if v.view.satisfies(u.min) {
		if v.view.satisfies(u.needs) {
			x.explainQuota(u, s, v)
			return
		}
		f.Cause, sets = NotNeeded, u.needs
	}
	all := x.sum(x.a.value(s.total))
	total := x.visible(u, s, all)
	inOpen, inTotal := v.open.satisfies(sets), total.satisfies(sets)
	within := all.qty
	if inOpen {
		within = v.open.qty
	} else if inTotal {
		within = total.qty
	}
	set := nearestSet(sets, v.view.qty, within)
	missing := lacking(sets, set, v.view.qty)
	if x.explainOwnHolding(u, s, v, sets, &total) {
		return
	}
	switch {
	case inOpen && x.explainHidden(u, s, &v.open, missing, v.view.qty):
	case inTotal:
		for _, m := range missing {
			g := x.fillShortfall(u, f, set, m, v, &total)
			g.Change = Change{Kind: FreeOn, Slave: s.id, Name: g.Name, Amount: g.Want - g.Have}
			x.add(u, s, g, nil, int64(g.Change.Amount))
		}
		if len(missing) == 0 {
			f.Change = Change{Kind: FreeOn, Slave: s.id}
			x.add(u, s, f, nil, 0)
		}
		x.explainHolder(u, s, missing)
	case all.satisfies(sets) && x.explainHidden(u, s, &all, missing, v.view.qty):
	default:
		for _, m := range missing {
			g := x.fillShortfall(u, f, set, m, v, &total)
			g.Change = Change{Kind: AskLess, Role: u.c.role.name, Name: g.Name, Amount: g.Total}
			x.add(u, s, g, nil, int64(g.Want-g.Total))
		}
		if len(missing) == 0 {
			f.Change = Change{Kind: AddSlave}
			x.add(u, s, f, nil, 0)
		}
	}
}

// fillShortfall completes f with the numbers for amount m of the given set.
func (x *explainer) fillShortfall(u *subject, f Finding, set int, m amount, v *preview, total *resourceSum) Finding {
	f.Set = u.quantities(x.a, f.Cause, set)
	f.Name = x.kindName(m, f.Set)
	f.Want, f.Have, f.Total = resource.Scalar(m.min), resource.Scalar(v.view.qty.at(m.kind)), resource.Scalar(total.qty.at(m.kind))
	return f
}

// kindName returns the name of m's kind. For an unknown kind it returns the first unknown name in
// set.
func (x *explainer) kindName(m amount, set resource.Quantities) string {
	if m.kind >= 0 {
		return x.a.kinds.names[m.kind]
	}
	i := slices.IndexFunc(set, func(q resource.Quantity) bool { return x.kind(q.Name) < 0 })
	return set[i].Name
}

// quantities returns a set as it was given.
func (u *subject) quantities(a *Hierarchical, cause Cause, set int) resource.Quantities {
	switch {
	case cause == NotNeeded:
		return u.c.wants[set]
	case u.c.ownMin != nil:
		return u.c.ownMin[set]
	}
	return a.cfg.MinAllocatable[set]
}

// nearestSet returns the index of the set with the smallest relative shortfall in v, preferring
// sets that fit in within. It returns -1 if sets is empty.
func nearestSet(sets []minSet, v, within vec) int {
	best, least := -1, uint64(0)
	for i, set := range sets {
		worst := uint64(boolToInt(!allocatable(sets[i:i+1], within))) << 32
		for _, m := range set {
			if lack := m.min - v.at(m.kind); lack > 0 {
				worst = worst>>32<<32 | max(worst&(1<<32-1), mulDiv(uint64(lack), 1<<20, uint64(m.min)))
			}
		}
		if best < 0 || worst < least {
			best, least = i, worst
		}
	}
	return best
}

// lacking returns the amounts of a set that are not in v.
func lacking(sets []minSet, set int, v vec) (out []amount) {
	if set < 0 {
		return nil
	}
	for _, m := range sets[set] {
		if v.at(m.kind) < m.min {
			out = append(out, m)
		}
	}
	return out
}

// explainOwnHolding adds a finding if the client itself holds the missing resources. It reports
// whether that explains everything: other clients do not hold enough, or the client has outstanding
// offers there.
func (x *explainer) explainOwnHolding(u *subject, s *slave, v *preview, sets []minSet, total *resourceSum) bool {
	a := x.a
	i := a.holdingIndex(s, u.c.handle)
	if i < 0 {
		return false
	}
	mine := a.value(a.holding(s, i).resID())
	own := x.amounts(mine)
	both := slices.Clone(v.view.qty)
	both.addVec(own, 1)
	if !allocatable(sets, both) {
		return false
	}
	f := Finding{Cause: Holding, Resources: mine}
	for _, n := range s.unanswered {
		if n.framework == u.c.framework && n.role == u.c.role.name {
			f.Offers = n.offers
		}
	}
	x.add(u, s, f, nil, 0)
	others := slices.Clone(total.qty)
	others.addVec(own, -1)
	return f.Offers > 0 || len(a.lists.words(s.held)) == 1 || !allocatable(sets, others)
}

// explainHidden adds a finding for each entry of a missing kind that a reservation or a capability
// hides from the client. It reports whether it added any.
func (x *explainer) explainHidden(u *subject, s *slave, from *resourceSum, missing []amount, have vec) bool {
	found := x.found
	var needed minSet // the need that must also be met once the minimum is
	if from.satisfies(u.needs) && !allocatable(u.needs, have) {
		needed = u.needs[nearestSet(u.needs, have, from.qty)]
	}
	for i := range from.res {
		e := &from.res[i]
		at := slices.IndexFunc(missing, func(m amount) bool { return e.Type == resource.ScalarType && m.kind == x.kind(e.Name) })
		if len(missing) > 0 && at < 0 {
			continue
		}
		f := Finding{Name: e.Name, Resources: resource.Resources{*e}, Want: 1}
		if at >= 0 {
			f.Want, f.Have = resource.Scalar(missing[at].min), resource.Scalar(have.at(missing[at].kind))
			if n := slices.IndexFunc(needed, func(m amount) bool { return m.kind == missing[at].kind }); n >= 0 {
				f.Want = max(f.Want, resource.Scalar(needed[n].min))
			}
		}
		if need := u.missingCapability(e); !u.mayHave(e) {
			f.Cause, f.Of = Reserved, ownerOf(e)
			f.Change = Change{Kind: Subscribe, Role: f.Of}
			if u.mayHaveUnreserved(e) {
				f.Change = Change{Kind: Unreserve, Role: f.Of, Slave: s.id, Name: e.Name, Amount: min(e.Scalar, f.Want-f.Have+x.overcommitted(s, e))}
			}
		} else if need != 0 {
			f.Cause, f.Capability = Hidden, need
			f.Change = Change{Kind: AddCapability, Capability: need}
		} else {
			continue
		}
		x.add(u, s, f, nil, int64(f.Want-f.Have))
	}
	return x.found > found
}

// overcommitted returns by how much s is over-allocated in the kind that e becomes when its last
// reservation is removed. Unreserving that much frees nothing.
func (x *explainer) overcommitted(s *slave, e *resource.Resource) resource.Scalar {
	if !s.overcommitted {
		return 0
	}
	rest := *e
	rest.Reservations = e.Reservations[:len(e.Reservations)-1]
	amount := func(l resID) resource.Scalar {
		r := x.a.value(l)
		if i := slices.IndexFunc(r, rest.SameKind); i >= 0 {
			return r[i].Scalar
		}
		return 0
	}
	n := -amount(s.total)
	for _, h := range x.a.lists.words(s.held) {
		n += amount(holding(h).resID())
	}
	return max(0, n)
}

// mayHaveUnreserved reports whether the client could use e if an operator removed its last
// reservation.
func (u *subject) mayHaveUnreserved(e *resource.Resource) bool {
	n := len(e.Reservations) - 1
	if e.Type != resource.ScalarType || e.Volume != nil || e.Reservations[n].Type != resource.Dynamic {
		return false
	}
	rest := *e
	rest.Reservations = e.Reservations[:n]
	return u.mayHave(&rest) && u.missingCapability(&rest) == 0
}

// explainQuota adds a finding for each limit or guarantee that alone reduces the client's offer
// below its minimum or needs.
func (x *explainer) explainQuota(u *subject, s *slave, v *preview) {
	target := x.quotaShortfall(u, v)
	found := x.found
	for _, m := range target {
		for j, n := range u.path {
			left, limited := u.c.role.roomUnder(n, m.kind)
			need := x.requiredRoom(u, v, m, j+1)
			if !limited || need <= left {
				continue
			}
			limit, used := resource.Scalar(n.limit[m.kind]), resource.Scalar(n.consumed.at(m.kind))
			name := x.a.kinds.names[m.kind]
			x.add(u, s, Finding{Cause: OverLimit, Of: n.name, Name: name, Limit: limit, Consumed: used, Want: resource.Scalar(need),
				Have:   resource.Scalar(max(0, left)),
				Change: Change{Kind: RaiseLimit, Role: n.name, Name: name, From: limit, To: used + resource.Scalar(u.c.role.freeFor(n, m.kind, need))}}, nil, need-left)
		}
		bound, need := u.ownHeadroom.at(m.kind)+x.a.surplus(m.kind), x.requiredRoom(u, v, m, len(u.path))
		if x.a.guarantees == 0 || need <= bound {
			continue
		}
		name, lack := x.a.kinds.names[m.kind], u.c.role.freeFor(x.a.root, m.kind, need)-x.a.available.at(m.kind)
		x.add(u, s, Finding{Cause: KeptBack, Name: name, Want: resource.Scalar(need), Have: resource.Scalar(bound), Promises: x.unmetGuarantees(u, m.kind),
			Change: Change{Kind: FreeAnywhere, Name: name, Amount: resource.Scalar(lack)}}, nil, lack)
	}
	if x.found == found { // no single quota is the cause, only their combination
		x.add(u, s, Finding{Cause: BelowMinimum, Change: Change{Kind: FreeOn, Slave: s.id}}, nil, 0)
	}
}

// quotaShortfall returns the amounts that the offer lacks after quotas, for the closest combination
// of a minimum and a need.
func (x *explainer) quotaShortfall(u *subject, v *preview) []amount {
	var sets []minSet
	for _, m := range slices.Concat(u.min, make([]minSet, boolToInt(len(u.min) == 0))) {
		for _, d := range slices.Concat(u.needs, make([]minSet, boolToInt(len(u.needs) == 0))) {
			if set := slices.Concat(m, d); allocatable([]minSet{set}, v.part.qty) {
				sets = append(sets, set)
			}
		}
	}
	missing := lacking(sets, nearestSet(sets, v.got.qty, v.part.qty), v.got.qty)
	if len(missing) == 0 {
		for i, n := range v.amounts {
			if n == 0 {
				return []amount{{x.kind(v.part.res[i].Name), 1}} // anything would do
			}
		}
	}
	slices.SortFunc(missing, func(m, n amount) int { return cmp.Or(cmp.Compare(m.kind, n.kind), cmp.Compare(n.min, m.min)) })
	return slices.CompactFunc(missing, func(m, n amount) bool { return m.kind == n.kind })
}

// requiredRoom returns how much room a quota must leave for m to be offered. Revocable entries and
// those reserved to u.path[:from] need none. Entries are taken in applyQuota's order.
func (x *explainer) requiredRoom(u *subject, v *preview, m amount, from int) int64 {
	lack, need := m.min, int64(0)
	for below := -1; below <= len(u.path); below++ {
		for i := range v.part.res {
			e := &v.part.res[i]
			if e.Type != resource.ScalarType || x.kind(e.Name) != m.kind || lack <= 0 {
				continue
			}
			level := u.reservationLevel(e)
			if e.Revocable {
				level = -1
			}
			switch {
			case level != below:
			case level < from:
				lack -= int64(e.Scalar)
			default:
				take := min(lack, int64(e.Scalar))
				if e.Volume != nil || e.Shared {
					take = int64(e.Scalar)
				} else if m.kind == gpuKind {
					take = min((take+999)/1000*1000, int64(e.Scalar))
				}
				lack, need = lack-take, need+take
			}
		}
	}
	return need
}

// unmetGuarantees returns other roles' unmet guarantees for kind k, largest shortfall first.
func (x *explainer) unmetGuarantees(u *subject, k int) []Promise {
	key := x.a.kinds.names[k] + " " + u.c.role.name
	if list, ok := x.promised[key]; ok {
		return list
	}
	var list []Promise
	for _, r := range x.a.rolesByName() {
		if r.guarantee.at(k) > r.consumed.at(k) && !slices.Contains(u.path, r) {
			list = append(list, Promise{r.name, resource.Scalar(r.guarantee.at(k)), resource.Scalar(r.consumed.at(k))})
		}
	}
	slices.SortStableFunc(list, func(p, q Promise) int { return cmp.Compare(q.Guarantee-q.Consumed, p.Guarantee-p.Consumed) })
	list = slices.Clip(list[:min(len(list), maxNamed)])
	if x.promised == nil {
		x.promised = map[string][]Promise{}
	}
	x.promised[key] = list
	return list
}
