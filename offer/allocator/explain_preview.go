package allocator

import (
	"math"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// subject is a client as Explain sees it. It holds the values that a run would compute, so that
// Explain need not modify the allocator.
type subject struct {
	c           *client
	path        []*role // its role and that role's ancestors, without the root
	min         []minSet
	needs       []minSet
	ownHeadroom vec
	limited     bool
	blocked     bool // it can get no offer on any slave
	previews    map[previewKey]preview
}

// previewKey holds the inputs of a preview, other than the subject.
type previewKey struct {
	free, shared, total resID
	shown, guaranteed   bool
}

// subject returns the cached subject of a client, creating it on first use.
func (x *explainer) subject(c *client) *subject {
	u := x.subjects[c.handle]
	if u == nil {
		u = x.newSubject(c)
		x.subjects[c.handle] = u
	}
	return u
}

func (x *explainer) newSubject(c *client) *subject {
	a := x.a
	u := &subject{c: c, min: c.min, needs: c.needs, previews: map[previewKey]preview{}}
	for n := c.role; n != a.root; n = n.parent {
		u.path = append(u.path, n)
		u.limited = u.limited || n.limit != nil
	}
	if a.unresolved { // some names may be known by now
		if c.ownMin != nil {
			u.min = x.compile(c.ownMin)
		}
		u.needs = x.compile(c.wants)
	}
	if a.guarantees > 0 {
		a.ownHeadroom(c.role, &u.ownHeadroom)
	}
	return u
}

// kind returns the kind of a name, or -1.
func (x *explainer) kind(name string) int {
	if k, ok := x.a.kinds.index[name]; ok {
		return k
	}
	return -1
}

func (x *explainer) compile(sets []resource.Quantities) []minSet {
	out := make([]minSet, len(sets))
	for i, q := range sets {
		for j := range q {
			out[i] = append(out[i], amount{x.kind(q[j].Name), int64(q[j].Amount)})
		}
	}
	return out
}

// amounts sums up r by kind. Ranges and sets count by their number of values.
func (x *explainer) amounts(r resource.Resources) (v vec) {
	for i := range r {
		if k := x.kind(r[i].Name); k >= 0 {
			v.add(k, amountOf(&r[i]))
		}
	}
	return v
}

// resourceSum is a set of resources with its amounts summed by kind.
type resourceSum struct {
	res resource.Resources
	qty vec
}

func (x *explainer) sum(r resource.Resources) resourceSum { return resourceSum{r, x.amounts(r)} }

// satisfies reports whether v is not empty and contains one of sets, if any are given.
func (v *resourceSum) satisfies(sets []minSet) bool {
	return len(v.res) > 0 && allocatable(sets, v.qty)
}

// offerable returns a slave's free resources and shared volumes.
func (x *explainer) offerable(s *slave) resourceSum {
	in := x.a.info(s.free)
	if s.shared == 0 {
		return x.sum(in.res)
	}
	return x.sum(in.res.Add(x.a.value(s.shared)))
}

// sees reports whether the client may be offered e, regardless of the slave's other entries.
func (u *subject) sees(s *slave, e *resource.Resource) bool {
	return u.missingCapability(e) == 0 && u.mayHave(e) && !(e.Shared && s.sharedOffered.has(u.c.handle))
}

// missingCapability returns the capability that the client needs for e and lacks, or 0.
func (u *subject) missingCapability(e *resource.Resource) offer.Capabilities {
	keeps := u.c.framework.allowedTraits
	switch {
	case e.Revocable && keeps&hasRevocable == 0:
		return offer.RevocableResources
	case len(e.Reservations) > 1 && keeps&hasRefined == 0:
		return offer.ReservationRefinement
	case e.Shared && keeps&hasShared == 0:
		return offer.SharedResources
	}
	return 0
}

// mayHave reports whether an entry is unreserved or reserved to the client's role or one above.
func (u *subject) mayHave(e *resource.Resource) bool {
	owner := ownerOf(e)
	return owner == "" || owner == u.c.role.name || resource.IsDescendant(u.c.role.name, owner)
}

// visible returns the entries of v that the client may be offered.
func (x *explainer) visible(u *subject, s *slave, v resourceSum) resourceSum {
	n := slices.IndexFunc(v.res, func(e resource.Resource) bool { return !u.sees(s, &e) })
	if n < 0 {
		return v
	}
	return x.sum(v.res.Filter(func(e resource.Resource) bool { return u.sees(s, &e) }))
}

// preview is the offer that a client would get on a slave, ignoring filters and other clients.
type preview struct {
	open, view resourceSum // all offerable resources, and those visible to the client
	part       resourceSum // view, reduced by Config.OfferShare
	amounts    []int64     // quota allowance for each entry of part, or whole
	cut        bool
	some       bool        // the offer includes a kind in which the role is below its guarantee
	got        resourceSum // the offer
	empty      bool
}

// preview returns the client's preview of a slave. It is cached because many slaves are alike.
func (x *explainer) preview(u *subject, s *slave, guaranteed bool) preview {
	key := previewKey{free: s.free, shared: s.shared, shown: s.sharedOffered.has(u.c.handle), guaranteed: guaranteed}
	if x.a.offersPartial() {
		key.total = s.total
	}
	v, known := u.previews[key]
	if !known {
		v = x.newPreview(u, s, guaranteed)
		u.previews[key] = v
	}
	return v
}

// newPreview mirrors computeProposal and tryClient without side effects.
func (x *explainer) newPreview(u *subject, s *slave, guaranteed bool) preview {
	v := preview{open: x.offerable(s)}
	v.view = x.visible(u, s, v.open)
	v.part = v.view
	if x.a.offersPartial() && v.view.satisfies(u.min) && v.view.satisfies(u.needs) {
		v.part = x.limitToOfferShare(u, s, v.view)
	}
	v.got, v.empty = v.part, len(v.part.res) == 0
	if v.empty || !guaranteed && x.a.guarantees == 0 && !u.limited {
		return v
	}
	x.applyQuota(u, &v, guaranteed)
	if guaranteed && !v.some {
		v.empty = true
	}
	if !v.cut {
		return v
	}
	out := make(resource.Resources, 0, len(v.part.res))
	for i, n := range v.amounts {
		e := v.part.res[i]
		if n != whole {
			e.Scalar = resource.Scalar(n)
		}
		if n != 0 {
			out = append(out, e)
		}
	}
	v.got = x.sum(out)
	v.empty = v.empty || len(out) == 0
	return v
}

// applyQuota mirrors Hierarchical.applyQuota without side effects.
func (x *explainer) applyQuota(u *subject, v *preview, guaranteed bool) {
	a := x.a
	taken := make([]vec, len(u.path))
	var ended bitset
	v.amounts = slices.Repeat([]int64{whole}, len(v.part.res))
	for below := 0; below <= len(u.path); below++ {
		for i := range v.part.res {
			e := &v.part.res[i]
			k := x.kind(e.Name)
			if k < 0 || e.Type != resource.ScalarType || e.Revocable || u.reservationLevel(e) != below {
				continue
			}
			want := int64(e.Scalar)
			got := want
			if ended.has(int32(k)) {
				got = 0
			}
			for j, n := range u.path[:below] {
				if left, limited := u.c.role.roomUnder(n, k); limited {
					got = min(got, max(0, left-taken[j].at(k)))
				}
			}
			if below == len(u.path) && a.guarantees > 0 {
				bound := u.ownHeadroom.at(k)
				if !guaranteed || bound == 0 {
					bound += a.surplus(k)
				}
				got = min(got, bound)
			}
			if got < want {
				got = trim(e, k, got)
				v.cut, v.amounts[i] = true, got
				ended.add(int32(k))
			}
			for j := range taken[:below] {
				taken[j].add(k, got)
			}
			v.some = v.some || got > 0 && u.ownHeadroom.at(k) > 0
		}
	}
}

// reservationLevel returns the index in u.path of the role that e is reserved to, or len(u.path).
// The limits of the roles before that index apply to e.
func (u *subject) reservationLevel(e *resource.Resource) int {
	owner := ownerOf(e)
	i := slices.IndexFunc(u.path, func(n *role) bool { return n.name == owner })
	if i < 0 {
		return len(u.path)
	}
	return i
}

// remainingLimit returns the role's limit for kind k minus its consumption, which may be negative,
// and whether there is a limit.
func (r *role) remainingLimit(k int) (int64, bool) {
	if k >= len(r.limit) || r.limit[k] == noLimit {
		return math.MaxInt64, false
	}
	return r.limit[k] - r.consumed.at(k), true
}

// trim returns how much of an entry can be offered if there is room for got, less than all of it:
// volumes and GPUs are not split.
func trim(e *resource.Resource, k int, got int64) int64 {
	switch {
	case e.Volume != nil || e.Shared:
		return 0
	case k == gpuKind:
		return got - got%1000
	}
	return got
}

// limitToOfferShare mirrors Hierarchical.limitToOfferShare without side effects.
func (x *explainer) limitToOfferShare(u *subject, s *slave, all resourceSum) resourceSum {
	a := x.a
	total := a.value(s.total)
	out := make(resource.Resources, 0, len(all.res))
	for _, e := range all.res {
		if !e.Revocable && len(e.Reservations) == 0 {
			e = a.limitEntry(total, e)
		}
		out = append(out, e)
	}
	qty := x.amounts(out)
	a.raiseToMinimum(out, &qty, u.min, all.res, all.qty)
	a.raiseToMinimum(out, &qty, u.needs, all.res, all.qty)
	return resourceSum{out, qty}
}

// findCoveringFilter returns the expiry and resources of the client's longest-lasting filter that
// covers what. until is never if there is none.
func (x *explainer) findCoveringFilter(u *subject, s *slave, what resource.Resources) (until int64, refused resource.Resources) {
	a := x.a
	until = never
	from, to := a.filterRange(s, u.c.handle)
	for _, p := range a.lists.words(s.filters)[from:to] {
		f := a.filters.slab.at(filterRef(p).id())
		if f.expiry > x.now && f.expiry > until && a.value(f.refused).Contains(what) {
			until, refused = f.expiry, a.value(f.refused)
		}
	}
	return until, refused
}

// meetsConstraints reports whether s satisfies the constraints of c. known is false if the result
// is not cached and maxCompared is used up.
func (x *explainer) meetsConstraints(c *client, s *slave) (pass, known bool) {
	k := c.constraint
	if k == nil {
		return true, true
	}
	key := s.handle
	if !k.rules.ByHostname() {
		key = s.class
	}
	switch {
	case key != none && k.known.has(key):
		return k.pass.has(key), true
	case x.compared >= maxCompared:
		return false, false
	}
	x.compared++
	return k.rules.Pass(constraintInput(s)), true
}

// constraintInput returns the fields of a slave that constraints can test.
func constraintInput(s *slave) *offer.Slave {
	return &offer.Slave{Hostname: s.hostname, Domain: s.domain, Attributes: s.attributes}
}

// wouldOffer reports whether a run that tried the client on s would make an offer.
func (x *explainer) wouldOffer(u *subject, s *slave, guaranteed bool) bool {
	a, c := x.a, u.c
	f := c.framework
	if !c.enabled || !s.active || a.info(s.total).scarce&^c.requestedScarce != 0 || s.remote && f.caps&offer.RegionAware == 0 ||
		a.cfg.MaxOutstanding > 0 && f.outstanding >= a.cfg.MaxOutstanding {
		return false
	}
	if pass, _ := x.meetsConstraints(c, s); !pass {
		return false
	}
	v := x.preview(u, s, guaranteed)
	if v.empty || !allocatable(u.min, v.got.qty) || !allocatable(u.needs, v.got.qty) {
		return false
	}
	until, _ := x.findCoveringFilter(u, s, v.got.res)
	return until == never
}
