package allocator

// A guarantee with RoleSet.Lend is kept free while its role takes plain offers. Other roles may have
// borrowed it before then, and that shortfall must not fall on the guarantees that are never lent.
// So the headroom for those is also counted apart.

// childrenUnlent returns the part of childrenRequired that would remain if all roles with Lend lent.
func (r *role) childrenUnlent(k int) int64 {
	return r.childrenRequired.at(k) - r.childrenLendable.at(k)
}

// wantLendable returns what role.lendable must be.
func (r *role) wantLendable(k int) int64 {
	unlent := r.childrenUnlent(k)
	if !r.lend {
		unlent = max(unlent, r.ownRequired(k))
	}
	return r.required.at(k) - unlent
}

// updateLendable follows a change of the required headroom of r or of its children.
func (a *Hierarchical) updateLendable(r *role) {
	for k := range r.required {
		change := r.wantLendable(k) - r.lendable.at(k)
		if change == 0 {
			continue
		}
		r.lendable.add(k, change)
		r.parent.childrenLendable.add(k, change)
		if r.parent != a.root && r.parent.blocked {
			a.markRoleDirty(r.parent)
		}
	}
}

// unlentForOthers is keptForOthers for the guarantees that are never lent.
func (r *role) unlentForOthers(top *role, k int) int64 {
	var own int64
	for n := r; n != top; n = n.parent {
		others := max(0, n.childrenUnlent(k)-own)
		own = n.required.at(k) - n.lendable.at(k) - others
	}
	return top.childrenUnlent(k) - own
}

// besideUnlent lowers own, the headroom below top that r may use, so that the unlent guarantees of
// other roles stay free. left is what top has free.
func (r *role) besideUnlent(top *role, k int, own, left int64) int64 {
	if top.childrenLendable.at(k) == 0 {
		return own
	}
	others := r.unlentForOthers(top, k)
	if others == 0 {
		return own
	}
	return min(own, max(top.childrenUnlent(k), left)-others)
}

// unlentSurplus is surplus for the guarantees that are never lent.
func (a *Hierarchical) unlentSurplus(k int) int64 {
	return max(0, a.available.at(k)-a.root.childrenUnlent(k))
}
