package allocator

import "github.com/meros-project/meros/offer/resource"

// roomUnder returns how much more of kind k the limit of top leaves a client of r, which is top or
// below it. The result is negative if top is over its limit.
//
// The unmet guarantees of the other roles below top stay free. If the limit leaves too little for
// all of them, each role may use its own while there is room, as with the cluster's headroom.
func (r *role) roomUnder(top *role, k int) (room int64, limited bool) {
	left, limited := top.remainingLimit(k)
	required := top.childrenRequired.at(k)
	if !limited || required == 0 {
		return left, limited
	}

	own := r.besideUnlent(top, k, required-r.keptForOthers(top, k), left)
	return min(left, own+max(0, left-required)), true
}

// keptForOthers returns the headroom of kind k below top that r's consumption would not satisfy.
func (r *role) keptForOthers(top *role, k int) int64 {
	var own int64
	for n := r; n != top; n = n.parent {
		others := max(0, n.childrenRequired.at(k)-own)
		own = n.required.at(k) - others
	}
	return top.childrenRequired.at(k) - own
}

// freeFor returns how much top must have free for a client of r to get need.
func (r *role) freeFor(top *role, k int, need int64) int64 {
	if others := r.keptForOthers(top, k); need+others > top.childrenRequired.at(k) {
		return need + others
	}
	if others := r.unlentForOthers(top, k); need+others > top.childrenUnlent(k) {
		return need + others
	}
	return need
}

// Balance returns a role's quota account of one scalar. A master uses this method, if its allocator
// has it, to tell what preempting a task would free.
//
// left is the role's limit less its consumption, or Unlimited. unmet is its guarantee less its
// consumption, and a guarantee that is lent counts as zero. Both may be negative. unmetBelow is what
// is kept free for the guarantees of the roles below it. The role "" is the cluster, whose left is what
// is free and unreserved.
func (a *Hierarchical) Balance(role, name string) (left, unmet, unmetBelow resource.Scalar) {
	k, known := a.kinds.index[name]
	r := a.roleIndex[role]
	switch {
	case role == "" && !known:
		return 0, 0, 0
	case role == "":
		return resource.Scalar(a.available.at(k)), 0, resource.Scalar(a.root.childrenRequired.at(k))
	case r == nil || !known:
		return Unlimited, 0, 0
	}

	remaining, _ := r.remainingLimit(k)
	missing := -r.consumed.at(k)
	if !r.lending() {
		missing += r.guarantee.at(k)
	}
	return resource.Scalar(remaining), resource.Scalar(missing), resource.Scalar(r.childrenRequired.at(k))
}
