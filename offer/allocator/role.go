package allocator

import (
	"strings"

	"github.com/meros-project/meros/offer/resource"
)

// role is a node of the tree of roles. It exists while it has frameworks, roles below it, a
// configuration or consumption.
type role struct {
	handle   int32
	serial   int32  // unique and never reused; 0 for the root
	name     string // the whole path
	parent   *role
	children int // nodes below, enabled or not
	members  int // clients of this very role, enabled or not
	depth    int

	weight     int64 // thousandths
	limit      vec   // noLimit where there is none; nil without any
	guarantee  vec
	configured bool // a RoleSet has made it differ from the default

	held        vec    // scalars held by the frameworks in it and below
	count       uint64 // allotments ever made in it and below
	direct      vec    // scalars held by the frameworks in it
	directCount uint64
	kept        vec // the part of held that is kept room; see SetKept

	// consumed counts against the quota: all reservations of the subtree, plus what the subtree
	// holds beyond them. It excludes revocable resources.
	consumed         vec
	required         vec   // headroom for the subtree: max(ownRequired, childrenRequired)
	childrenRequired vec   // sum of the children's required
	lendable         vec   // the part of required that only guarantees with Lend need
	childrenLendable vec   // sum of the children's lendable
	needsHeadroom    bool  // required is not zero
	lend             bool  // see RoleSet.Lend
	lent             bool  // it is below a guarantee that is not kept free
	lenders          int   // roles with lent set, itself and below
	blocked          bool  // quotas have reduced an offer in its subtree
	headroomBlocked  bool  // in Hierarchical.headroomBlocked
	exhausted        bool  // see markExhausted
	ownMin           int   // clients with a minimum of their own
	open             int   // roles in the subtree that have enabled clients and are not exhausted
	counted          bool  // this role is counted in open
	dirtyAt          int64 // Hierarchical.roleMarks when it was last marked dirty

	clients    order // enabled ones
	below      order // enabled children, and virtualLeaf if clients is not empty
	enabled    int   // enabled clients in it and below
	candidates int   // candidates of the current run in the subtree
	place      rank
	leafPlace  rank

	contenders cachedContenders // among its children
	queue      *queue           // nil until a client in it or below has had demands

	reserved reservations

	taken vec // scratch of applyQuota
}

const noLimit = int64(-1)

// role returns the node of a path, making it and those above as needed.
func (a *Hierarchical) role(name string) *role {
	if r := a.roleIndex[name]; r != nil {
		return r
	}
	parent := a.root
	if i := strings.LastIndexByte(name, '/'); i > 0 {
		parent = a.role(name[:i])
	}
	a.roleSerial++
	r := &role{serial: a.roleSerial, name: name, parent: parent, weight: defaultWeight, depth: parent.depth + 1}
	parent.children++
	if n := len(a.freeRole); n > 0 {
		r.handle = a.freeRole[n-1]
		a.freeRole = a.freeRole[:n-1]
		a.roles[r.handle] = r
	} else {
		r.handle = int32(len(a.roles))
		a.roles = append(a.roles, r)
	}
	v := a.roleVecs.of(r.handle, 6)
	r.held, r.direct, r.consumed, r.required, r.childrenRequired, r.taken = v[0], v[1], v[2], v[3], v[4], v[5]
	a.roleIndex[name] = r
	return r
}

// releaseRole deletes r and then its ancestors, as long as they are unused.
func (a *Hierarchical) releaseRole(r *role) {
	for r != a.root && r.children == 0 && r.members == 0 && !r.configured && r.consumed.zero() && r.held.zero() {
		if r.headroomBlocked {
			a.markRoleDirty(r)
			a.removeHeadroomBlocked(r)
		}
		delete(a.roleIndex, r.name)
		a.roles[r.handle] = nil
		a.freeRole = append(a.freeRole, r.handle)
		r.parent.children--
		r = r.parent
	}
}

// setEnabled adds a client to the orders or removes it. An enabled client catches up on the changes
// that it missed.
func (a *Hierarchical) setEnabled(c *client, on bool) {
	if c.enabled == on {
		return
	}
	c.enabled = on
	a.enabledClients += 2*boolToInt(on) - 1
	r := c.role
	r.exhausted = false
	if !on {
		remove(&r.clients, a.epoch, c.handle, clientsOf{a})
		if r.clients.n == 0 {
			remove(&r.below, a.epoch, virtualLeaf, childrenOf{a, r})
		}
	} else {
		if r.clients.n == 0 {
			insert(&r.below, a.epoch, virtualLeaf, childrenOf{a, r})
		}
		insert(&r.clients, a.epoch, c.handle, clientsOf{a})
	}
	for n := r; n != a.root; n = n.parent {
		switch {
		case on:
			n.enabled++
			if n.enabled == 1 {
				insert(&n.parent.below, a.epoch, n.handle, childrenOf{a, n.parent})
			}
		default:
			n.enabled--
			if n.enabled == 0 {
				remove(&n.parent.below, a.epoch, n.handle, childrenOf{a, n.parent})
			}
		}
	}
	for n := r; n != a.root; n = n.parent {
		if n.lend {
			a.updateHeadroom(n)
		}
	}
	a.updateOpenCount(r)
	if on {
		a.catchUp(c)
	} else {
		c.tried = a.tried
		if c.dirty || c.retry {
			c.tried.changes = never
		}
	}
}

// reorder moves a client and the roles above it to where their ranks belong.
func (a *Hierarchical) reorder(c *client) {
	c.role.forgetContenders()
	a.requeue(c)
	if c.enabled {
		reposition(&c.role.clients, a.epoch, c.handle, clientsOf{a})
	}
	if c.role.clients.n > 0 {
		reposition(&c.role.below, a.epoch, virtualLeaf, childrenOf{a, c.role})
	}
	for n := c.role; n != a.root; n = n.parent {
		if n.enabled > 0 {
			reposition(&n.parent.below, a.epoch, n.handle, childrenOf{a, n.parent})
		}
	}
}

// setRole handles a RoleSet event.
func (a *Hierarchical) setRole(ev RoleSet) {
	if ev.Role == "" {
		return
	}
	r := a.role(ev.Role)
	r.forgetContenders()
	r.weight = int64(ev.Weight)
	if r.weight <= 0 {
		r.weight = defaultWeight
	}
	a.limits -= boolToInt(r.limit != nil)
	a.guarantees -= boolToInt(!r.guarantee.zero())
	a.lendingRoles -= boolToInt(r.lend && !r.guarantee.zero())
	r.limit, r.guarantee, r.lend = nil, nil, ev.Lend
	for _, q := range ev.Limit {
		k := a.kinds.intern(q.Name)
		for len(r.limit) <= k {
			r.limit = append(r.limit, noLimit)
		}
		r.limit[k] = max(int64(q.Amount), 0)
	}
	for _, q := range ev.Guarantee {
		k := a.kinds.intern(q.Name)
		amount := max(int64(q.Amount), 0)
		if k < len(r.limit) && r.limit[k] != noLimit {
			amount = min(amount, r.limit[k])
		}
		r.guarantee.add(k, amount)
	}
	a.limits += boolToInt(r.limit != nil)
	a.guarantees += boolToInt(!r.guarantee.zero())
	a.lendingRoles += boolToInt(r.lend && !r.guarantee.zero())
	a.updateUncovered(r)
	r.configured = r.weight != defaultWeight || r.limit != nil || !r.guarantee.zero()
	a.updateHeadroom(r)
	if r.enabled > 0 {
		reposition(&r.parent.below, a.epoch, r.handle, childrenOf{a, r.parent})
	}
	a.requeueRole(r)
	a.markRoleDirty(r)
	a.releaseRole(r)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// markRoleDirty unblocks r and its enabled descendants, and marks all their clients dirty.
func (a *Hierarchical) markRoleDirty(r *role) {
	r.blocked, r.exhausted = false, false
	a.roleMarks++
	r.dirtyAt = a.roleMarks
	a.updateOpenCount(r)
	for h := range r.clients.all() {
		a.markClientDirty(a.clients[h])
	}
	for h := range r.below.all() {
		if h != virtualLeaf {
			a.markRoleDirty(a.roles[h])
		}
	}
}

// chargeReservations adds sign times the reserved scalars in l to the consumption of their roles
// and those roles' ancestors.
func (a *Hierarchical) chargeReservations(l resID, sign int64) {
	if a.info(l).traits&hasReserved == 0 {
		return
	}
	res := a.value(l)
	for i := range res {
		e := &res[i]
		if e.Type != resource.ScalarType || e.Revocable || len(e.Reservations) == 0 {
			continue
		}
		k := a.kinds.of(e.Name)
		if k < 0 {
			continue
		}
		r := a.role(e.Reservations[len(e.Reservations)-1].Role)
		for n := r; n != a.root; n = n.parent {
			a.consume(n, k, sign*int64(e.Scalar))
		}
		a.countReserved(r, k, sign*int64(e.Scalar))
		a.updateHeadroom(r)
		a.releaseRole(r)
	}
}

func (a *Hierarchical) consume(n *role, k int, x int64) {
	n.consumed.add(k, x)
	if x < 0 && n.blocked {
		a.markRoleDirty(n)
	}
}

// updateHeadroom recomputes the required headroom of r and its ancestors.
func (a *Hierarchical) updateHeadroom(r *role) {
	if a.guarantees == 0 && a.root.childrenRequired.zero() && a.root.lenders == 0 {
		return
	}
	for n := r; n != a.root; n = n.parent {
		kinds := max(len(n.guarantee), len(n.required), len(n.childrenRequired))
		n.needsHeadroom = false
		a.markLent(n)
		for k := range kinds {
			want := max(n.ownRequired(k), n.childrenRequired.at(k))
			n.needsHeadroom = n.needsHeadroom || want > 0
			was := n.required.at(k)
			if want == was {
				continue
			}
			n.required.add(k, want-was)
			n.parent.childrenRequired.add(k, want-was)
			if n.parent != a.root && n.parent.blocked {
				a.markRoleDirty(n.parent)
			}
		}
		if a.lendingRoles > 0 || n.lendable != nil {
			a.updateLendable(n)
		}
	}
}

func (r *role) lending() bool { return r.lend && r.enabled == 0 }

// ownRequired returns the headroom of kind k that the role's own guarantee requires.
func (r *role) ownRequired(k int) int64 {
	if r.lending() {
		return 0
	}
	return max(0, r.guarantee.at(k)-r.consumed.at(k))
}

// belowGuarantee reports whether the role or one below it lacks some of its guarantee, lent or not.
func (r *role) belowGuarantee() bool { return r.needsHeadroom || r.lenders > 0 }

func (a *Hierarchical) markLent(r *role) {
	lent := false
	for k := 0; r.lending() && k < len(r.guarantee); k++ {
		lent = lent || r.guarantee[k] > r.consumed.at(k)
	}
	for n := r; n != nil && lent != r.lent; n = n.parent {
		n.lenders += 2*boolToInt(lent) - 1
	}
	r.lent = lent
}
