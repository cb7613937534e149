package allocator

import (
	"math"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// surplus returns how much of a kind is free beyond what the guarantees require.
func (a *Hierarchical) surplus(k int) int64 {
	return max(0, a.available.at(k)-a.root.childrenRequired.at(k))
}

// ownHeadroom computes, by kind, the quota headroom that r may use: the part held back for unmet
// guarantees that r's consumption would satisfy. Allocating x to r lowers the required headroom by
// min(x, out).
func (a *Hierarchical) ownHeadroom(r *role, out *vec) {
	out.clear()
	for n := r; n != a.root; n = n.parent {
		for k := range n.required {
			was := n.required[k]
			left := max(0, n.childrenRequired.at(k)-out.at(k))
			out.add(k, was-left-out.at(k))
		}
	}
	for k := range min(len(*out), len(a.root.childrenLendable)) {
		(*out)[k] = r.besideUnlent(a.root, k, (*out)[k], a.available.at(k))
	}
}

// applyQuota sets run.amounts[i] to the amount of res[i] that limits and guarantees allow a client
// of r, or to whole. isCut reports whether any entry was reduced, and some whether the result
// includes a kind in which r is below its guarantee.
//
// Reserved entries come first, starting with the most refined. Once an entry does not fit, no later
// entry of its kind is offered, so less room never yields different resources. If guaranteed is
// set, kinds with an unmet guarantee are capped at that guarantee.
func (a *Hierarchical) applyQuota(r *role, res resource.Resources, guaranteed bool) (isCut, some bool) {
	x := &a.run
	x.amounts = x.amounts[:0]
	for range res {
		x.amounts = append(x.amounts, whole)
	}
	clear(x.cutKinds)
	x.ownHeadroom.clear()
	if a.guarantees > 0 {
		a.ownHeadroom(r, &x.ownHeadroom)
	}
	from := r
	if a.info(x.offerable).traits&hasReserved == 0 {
		from = a.root
	}
	for n := r; n != a.root; n = n.parent {
		n.taken.clear()
	}
	for owner := from; owner != nil; owner = owner.parent { // the root stands for unreserved
		for i := range res {
			e := &res[i]
			if e.Type != resource.ScalarType || e.Revocable || ownerOf(e) != owner.name {
				continue
			}
			k := a.kinds.of(e.Name)
			if k < 0 {
				continue
			}
			want := int64(e.Scalar)
			got := a.allowEntry(r, e, k, want, guaranteed)
			if got < want {
				isCut = true
				x.amounts[i] = got
				x.cutKinds.add(int32(k))
				x.slave.splitSensitive = x.slave.splitSensitive || i > 0 && res[i-1].Name == e.Name || i+1 < len(res) && res[i+1].Name == e.Name
			}
			some = some || got > 0 && x.ownHeadroom.at(k) > 0
		}
	}
	return isCut, some
}

// ownerOf returns the role that an entry is reserved to, or "".
func ownerOf(e *resource.Resource) string {
	if n := len(e.Reservations); n > 0 {
		return e.Reservations[n-1].Role
	}
	return ""
}

const whole = int64(-1)

// allowEntry returns how much of want, from entry e, quotas allow a client of r. It adds the result
// to role.taken.
func (a *Hierarchical) allowEntry(r *role, e *resource.Resource, k int, want int64, guaranteed bool) int64 {
	x := &a.run
	got, owner := want, ownerOf(e)
	if x.cutKinds.has(int32(k)) {
		got = 0
	}
	for n := r; n != a.root && n.name != owner; n = n.parent {
		if left, limited := r.roomUnder(n, k); limited {
			got = min(got, max(0, left-n.taken.at(k)))
		}
	}
	short := false
	if owner == "" && a.guarantees > 0 {
		bound := x.ownHeadroom.at(k)
		if !guaranteed || bound == 0 {
			bound += a.surplus(k)
			short = true
		}
		short = short && bound < got
		got = min(got, bound)
	}
	if got < want {
		switch {
		case e.Volume != nil || e.Shared:
			got = 0
		case k == gpuKind:
			got -= got % 1000
		}
		a.markBlocked(r, k, short)
	}
	for n := r; n != a.root && n.name != owner; n = n.parent {
		n.taken.add(k, got)
	}
	return got
}

// surpluses are the surplus of a kind beyond all guarantees that are kept free, and beyond the unlent ones.
type surpluses struct{ all, unlent int64 }

// markBlocked records that quotas reduced an offer to r, so that r becomes dirty when it has more
// room. short says that the cause was headroom rather than a limit.
func (a *Hierarchical) markBlocked(r *role, k int, short bool) {
	for n := r; n != a.root; n = n.parent {
		n.blocked = true
	}
	if !short {
		return
	}
	if !r.headroomBlocked {
		r.headroomBlocked = true
		a.headroomBlocked = append(a.headroomBlocked, r)
	}
	for len(a.blockedSurplus) <= k {
		a.blockedSurplus = append(a.blockedSurplus, surpluses{math.MaxInt64, math.MaxInt64})
	}
	at := &a.blockedSurplus[k]
	at.all = min(at.all, a.surplus(k))
	at.unlent = min(at.unlent, a.unlentSurplus(k))
}

// markExhausted marks r exhausted if quotas leave none of its clients room for a minimum offer of
// unreserved, non-revocable resources. Runs skip it for those until markRoleDirty.
func (a *Hierarchical) markExhausted(r *role) {
	if r.exhausted || r.ownMin > 0 || len(a.min) == 0 {
		return
	}
	relief := &a.run.ownHeadroom
	relief.clear()
	if a.guarantees > 0 {
		a.ownHeadroom(r, relief)
	}
	for _, set := range a.min {
		lacks := false
		for _, m := range set {
			if m.kind > gpuKind && a.total.at(m.kind) == 0 { // ranges or a set, which quotas never cut
				continue
			}
			room, short := int64(math.MaxInt64), false
			for n := r; n != a.root; n = n.parent {
				if left, limited := r.roomUnder(n, m.kind); limited {
					room = min(room, left)
				}
			}
			if a.guarantees > 0 && room >= m.min { // else a limit alone leaves too little
				room, short = relief.at(m.kind)+a.surplus(m.kind), true
			}
			lacks = room < m.min
			if lacks {
				a.markBlocked(r, m.kind, short)
				break
			}
		}
		if !lacks {
			return
		}
	}
	r.exhausted = true
	a.updateOpenCount(r)
}

// updateOpenCount updates role.open in r and its ancestors.
func (a *Hierarchical) updateOpenCount(r *role) {
	in := r.clients.n > 0 && !r.exhausted
	if in == r.counted {
		return
	}
	r.counted = in
	for n := r; n != nil; n = n.parent {
		n.open += 2*boolToInt(in) - 1
	}
}

// retryHeadroomBlocked marks the roles that lacked headroom dirty, if the surplus has grown since.
func (a *Hierarchical) retryHeadroomBlocked() {
	if len(a.headroomBlocked) == 0 {
		return
	}
	for k, at := range a.blockedSurplus {
		if a.surplus(k) > at.all || a.unlentSurplus(k) > at.unlent {
			for _, r := range a.headroomBlocked {
				r.headroomBlocked = false
				a.markRoleDirty(r)
			}
			a.headroomBlocked = a.headroomBlocked[:0]
			a.blockedSurplus = a.blockedSurplus[:0]
			return
		}
	}
}

func (a *Hierarchical) removeHeadroomBlocked(r *role) {
	a.headroomBlocked = slices.DeleteFunc(a.headroomBlocked, func(o *role) bool { return o == r })
	r.headroomBlocked = false
	if len(a.headroomBlocked) == 0 {
		a.blockedSurplus = a.blockedSurplus[:0] // a stale threshold would mark the next blocked role dirty
	}
}

// reduceToQuota returns l with the amounts that applyQuota computed.
func (a *Hierarchical) reduceToQuota(l resID) resID {
	out := a.run.scratch[:0]
	for i, amount := range a.run.amounts {
		e := a.value(l)[i]
		switch {
		case amount == whole:
			out = append(out, e)
		case amount > 0:
			e.Scalar = resource.Scalar(amount)
			out = append(out, e)
		}
	}
	a.run.scratch = out
	return a.internScratch(out)
}
