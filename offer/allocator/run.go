package allocator

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxDirectCandidates is the number of candidates up to which a run compares them directly instead
// of walking the role tree.
const maxDirectCandidates = 16

// run holds the state and scratch buffers of one Run.
type run struct {
	todo           []workItem
	sorted         []workItem // scratch of sortWork
	starts         []int32
	candidates     []int32 // the dirty and retry clients of this run
	all            bool    // todo has every slave that has something free
	lateCandidates int     // entries of Hierarchical.dirtyClients that joined during this run
	work           int

	out        []Allotment
	start      int     // index in out of the current slave's first allotment
	given      []int32 // the clients of those allotments
	secondPass bool    // partial offers: only the clients in given are tried
	rival      *client // set by RunAhead: only clients that precede it are tried
	slave      *slave
	full       bool // all clients are tried, not only the candidates
	shared     bool // the slave's shared volumes may still be offered in this run

	views     [8]resID
	viewMask  uint8
	viewRole  *role
	proposal  proposal
	visible   resID // the part of offerable that the current client may see
	owner     *role // the role that all of offerable is reserved to, or nil
	offerable resID // free, and the shared volumes if they may still be offered

	// The result of pickClient.
	client *client
	offer  resID

	amounts     []int64
	cutKinds    bitset // kinds of which an entry was cut
	ownHeadroom vec
	cutQty      vec
	scratch     resource.Resources

	serial       uint64   // tells runs apart
	prefetchSink uint64   // keeps the compiler from removing the loads in prefetch
	needs        []minSet // see collectNeeds
	draws        []draw
	partQty      vec
}

// A proposal caches the offer for all frameworks of a role that have the same capabilities, before
// their filters and minimums apply.
type proposal struct {
	ok         bool
	role       *role
	strip      traits
	guaranteed bool
	view       resID // the resources before quotas apply
	cut        bool
	qty        vec
	empty      bool
	trimmed    resID // built on demand
}

// Run implements Allocator.
func (a *Hierarchical) Run(now time.Time, out []Allotment) []Allotment {
	at := a.clock.read(now)
	a.collectGarbage()
	a.expireFilters(at)
	a.retryHeadroomBlocked()
	if a.dirtyCount == 0 && a.dirtyClientCount == 0 && len(a.retrySlaves) == 0 {
		return out
	}
	x := &a.run
	x.serial++
	a.resolveKinds()
	a.collectWork()
	x.out, x.work, x.lateCandidates = out, 0, 0
	for i := 0; i < len(x.todo); i++ {
		if a.cfg.Tiers != nil {
			a.promotePreferred(i)
		}
		t := x.todo[i]
		s := a.slaves[t.handle]
		if i%prefetchBatch == 0 {
			a.prefetch(x.todo[i:min(i+prefetchBatch, len(x.todo))])
		}
		if x.work >= a.cfg.MaxWork {
			for _, rest := range x.todo[i:] {
				a.markDirty(a.slaves[rest.handle])
			}
			break
		}
		s.lastRun = x.serial
		a.allocateSlave(s, t.full)
		if !x.shared {
			a.markDirty(s) // the next client's turn to see the shared volumes
		}
		if x.lateCandidates > 0 && !x.all && a.cfg.Tiers == nil { // else todo is not sorted, and the next run follows up
			x.all = true
			a.extendWork(i)
		}
	}
	return a.endRun(len(out))
}

// endRun resets the run's state and returns its allotments. before is the length of out at the
// start.
func (a *Hierarchical) endRun(before int) (out []Allotment) {
	x := &a.run
	for _, h := range x.candidates {
		c := a.clients[h]
		c.candidate = false
		for n := c.role; n != nil; n = n.parent {
			n.candidates--
		}
	}
	x.candidates = x.candidates[:0]
	if len(x.out) > before {
		a.runs++
	}
	out, x.out, x.slave, x.client, x.owner, x.offer = x.out, nil, nil, nil, nil, 0
	return out
}

// addCandidate adds an enabled client to the candidates of this run.
func (a *Hierarchical) addCandidate(h int32) {
	c := a.clients[h]
	if !c.enabled || c.candidate {
		return
	}
	c.candidate = true
	a.run.candidates = append(a.run.candidates, h)
	for n := c.role; n != nil; n = n.parent {
		n.candidates++
	}
}

// addUnblockedCandidates adds the clients that the last allotment unblocked by meeting a guarantee
// with reserved resources. They are tried from the current slave on, and stay dirty for the earlier
// ones.
func (a *Hierarchical) addUnblockedCandidates() {
	a.retryHeadroomBlocked()
	for x := &a.run; x.lateCandidates < len(a.dirtyClients); x.lateCandidates++ {
		a.addCandidate(a.dirtyClients[x.lateCandidates])
	}
}

// allocateSlave allots the free resources of s until no client takes any more. If full is false, it
// tries only the candidates.
func (a *Hierarchical) allocateSlave(s *slave, full bool) {
	x := &a.run
	x.slave, x.full, x.shared = s, full, true
	x.start, x.given = len(x.out), x.given[:0]
	x.work++
	a.dropStaleRefusals(s) // a cached refusal holds only for the free resources that it was recorded for
	s.splitSensitive = s.splitSensitive && !full
	for {
		x.viewMask, x.proposal.ok = 0, false
		x.offerable = s.free
		if x.shared {
			x.offerable = a.add(s.free, s.shared)
		}
		if s.restricted {
			x.offerable = a.intern(a.value(x.offerable).Intersect(a.restrictions[s.handle]))
			if x.offerable == 0 {
				return
			}
		}
		x.owner = nil
		if owner := a.info(x.offerable).owner; owner != "" {
			x.owner = a.roleIndex[owner]
		}
		if !a.pickClient() {
			return
		}
		a.allot(x.client, x.offer)
		if x.rival == nil { // RunAhead tries every client, and leaves dirty ones to the next Run
			a.addUnblockedCandidates()
		}
		if s.splitSensitive {
			x.full = true
			a.changes.add(s, len(a.slaves)) // clients that are enabled later must try it too
		}
		if s.free == 0 && (!x.shared || s.shared == 0) {
			return
		}
	}
}

// pickClient finds the next client to get an allotment of the current slave. With partial offers,
// clients that already have one come last.
func (a *Hierarchical) pickClient() bool {
	x := &a.run
	if a.ownMins == 0 && !allocatable(a.min, a.countedOf(x.offerable)) {
		return false // below every client's minimum
	}
	x.secondPass = false
	if a.pickByStage() {
		return true
	}
	if !a.offersPartial() || len(x.given) == 0 {
		return false
	}
	x.secondPass = true
	return a.pickByStage()
}

// pickByStage looks first for a client with an unmet guarantee, then by share alone.
func (a *Hierarchical) pickByStage() bool {
	x := &a.run
	if a.cfg.Policy == Random {
		return a.guarantees > 0 && !a.root.childrenRequired.zero() && a.visitRandom(a.root, true) || a.visitRandom(a.root, false)
	}
	few := !x.full && len(x.candidates) <= maxDirectCandidates
	if a.guarantees > 0 && !a.root.childrenRequired.zero() {
		if few && a.pickCandidate(true) || !few && a.visit(a.root, true) {
			return true
		}
	}
	if few {
		return a.pickCandidate(false)
	}
	return a.visit(a.root, false)
}

// pickCandidate is visit for few candidates: it compares them directly.
func (a *Hierarchical) pickCandidate(guaranteed bool) bool {
	x := &a.run
	x.client = nil
	var best *client
	what := resID(0)
	for _, h := range x.candidates {
		c := a.clients[h]
		if best != nil && a.before(best, c) {
			continue
		}
		if a.tryClient(c, guaranteed) {
			best, what = c, x.offer
		}
	}
	x.client, x.offer = best, what
	return best != nil
}

// before reports whether x comes before y in the walk of the tree.
func (a *Hierarchical) before(x, y *client) bool {
	if x.role == y.role {
		refreshOrder(&x.role.clients, a.epoch, clientsOf{a})
		of := clientsOf{a}
		ex, ey := storedEntry(x.handle, of), storedEntry(y.handle, of)
		return compareEntries(&ex, &ey, of) < 0
	}
	// Climb to the children of the nearest common ancestor; its own frameworks are its virtual leaf.
	r, q := x.role, y.role
	from, to := virtualLeaf, virtualLeaf
	for r != q {
		if r.depth >= q.depth {
			from, r = r.handle, r.parent
		} else {
			to, q = q.handle, q.parent
		}
	}
	of := childrenOf{a, r}
	refreshOrder(&r.below, a.epoch, of)
	ex, ey := storedEntry(from, of), storedEntry(to, of)
	return compareEntries(&ex, &ey, of) < 0
}

// visit searches r's subtree in fair order for a client that takes an offer, and sets run.client.
func (a *Hierarchical) visit(r *role, guaranteed bool) bool {
	x := &a.run
	if r.open == 0 && a.info(x.offerable).traits == 0 {
		return false
	}
	refreshOrder(&r.below, a.epoch, childrenOf{a, r})
	plain := a.info(x.offerable).traits == 0
	for _, b := range r.below.blocks {
		for i := range b {
			h := b[i].handle
			if h == virtualLeaf {
				if a.visitClients(r, guaranteed) {
					return true
				}
				continue
			}
			n := a.roles[h]
			if x.owner != nil && !sameBranch(n, x.owner) {
				continue
			}
			x.work++
			if !x.full && n.candidates == 0 || guaranteed && r == a.root && !n.needsHeadroom || plain && n.open == 0 {
				continue
			}
			if a.visit(n, guaranteed) {
				return true
			}
		}
	}
	return false
}

// sameBranch reports whether the roles are equal or one is an ancestor of the other.
func sameBranch(n, m *role) bool {
	for n.depth > m.depth {
		n = n.parent
	}
	for m.depth > n.depth {
		m = m.parent
	}
	return n == m
}

func (a *Hierarchical) visitClients(r *role, guaranteed bool) bool {
	x := &a.run
	if r.exhausted && a.info(x.offerable).traits == 0 {
		return false
	}
	if r.ownMin == 0 && !allocatable(a.min, a.countedOf(a.viewOf(r, 0))) {
		return false
	}
	refreshOrder(&r.clients, a.epoch, clientsOf{a})
	s := x.slave
	filtered := bitset(nil)
	if s.refusalBitset && s.refusalCount > 0 {
		filtered = a.lists.words(s.refusals)
	}
	for n, b := range r.clients.blocks {
		for i := range b {
			h := b[i].handle
			if filtered.has(h) {
				continue
			}
			c := a.clients[h]
			if (x.full || c.candidate) && a.tryClient(c, guaranteed) {
				x.client = c
				x.work += i / 16
				r.clients.hint.block, r.clients.hint.at = n, i
				return true
			}
		}
		x.work += 1 + len(b)/16
	}
	return false
}

// tryClient reports whether c can be offered resources of the current slave, and sets run.offer.
func (a *Hierarchical) tryClient(c *client, guaranteed bool) bool {
	x := &a.run
	s := x.slave
	x.work++
	f := c.framework
	all := a.info(x.offerable).traits
	if all == 0 && c.role.exhausted || a.hasCachedRefusal(s, c.handle) || a.info(s.total).scarce&^c.requestedScarce != 0 || s.remote && f.caps&offer.RegionAware == 0 ||
		c.constraint != nil && !a.passesConstraints(c, s) || a.throttle(c) || a.offersPartial() && slices.Contains(x.given, c.handle) != x.secondPass {
		return false
	}
	if x.rival != nil && !a.precedes(c, x.rival) {
		return false
	}
	p := &x.proposal
	strip := all & strippable &^ f.allowedTraits
	if s.sharedOffered.has(c.handle) {
		strip |= all & hasShared
	}
	if a.offersPartial() {
		return a.tryClientPartial(c, strip, guaranteed)
	}
	if !p.ok || p.role != c.role || p.strip != strip || p.guaranteed != guaranteed {
		x.visible = a.viewOf(c.role, strip)
		a.computeProposal(x.visible, c.role, strip, guaranteed)
	}
	if p.empty || !allocatable(c.min, p.qty) || !allocatable(c.needs, p.qty) {
		if p.cut && all == 0 && !guaranteed {
			a.markExhausted(c.role)
		}
		return false
	}
	x.offer = p.view
	if p.cut {
		if p.trimmed == 0 {
			p.trimmed = a.reduceToQuota(p.view)
		}
		x.offer = p.trimmed
	}
	return x.offer != 0 && !(s.refusalCount != s.filters.n && a.isRefused(s, c, x.offer))
}

// computeProposal applies r's quotas to v and stores the result in run.proposal.
func (a *Hierarchical) computeProposal(v resID, r *role, strip traits, guaranteed bool) {
	p := &a.run.proposal
	p.ok, p.role, p.strip, p.guaranteed = true, r, strip, guaranteed
	p.view, p.cut, p.trimmed, p.qty = v, false, 0, a.countedOf(v)
	p.empty = v == 0
	if p.empty || !guaranteed && a.guarantees == 0 && !a.limited(r) {
		return
	}
	some := false
	p.cut, some = a.applyQuota(r, a.value(v), guaranteed)
	if guaranteed && !some {
		p.empty = true
		return
	}
	if !p.cut {
		return
	}
	q := &a.run.cutQty
	q.clear()
	p.empty = true
	for i, amount := range a.run.amounts {
		e := &a.value(v)[i]
		if amount == whole {
			amount = int64(e.Scalar)
			p.empty = false
		}
		if amount == 0 {
			continue
		}
		p.empty = false
		if k := a.kinds.of(e.Name); k >= 0 {
			q.add(k, amount)
		}
	}
	if a.countsValues {
		a.addValues(q, a.value(v)) // quotas never cut these
	}
	p.qty = *q
}

func (a *Hierarchical) limited(r *role) bool {
	if a.limits == 0 {
		return false
	}
	for n := r; n != a.root; n = n.parent {
		if n.limit != nil {
			return true
		}
	}
	return false
}

// viewOf returns the current slave's offerable resources, without other roles' reservations and
// entries with the traits in strip.
func (a *Hierarchical) viewOf(r *role, strip traits) resID {
	x := &a.run
	if a.info(x.offerable).traits&hasReserved == 0 {
		r = a.root // then the role makes no difference
	}
	if strip == 0 && r == a.root {
		return x.offerable
	}
	if x.viewRole != r {
		x.viewRole, x.viewMask = r, 0
	}
	if x.viewMask&(1<<strip) == 0 {
		x.viewMask |= 1 << strip
		x.views[strip] = a.computeView(x.offerable, r, strip)
	}
	return x.views[strip]
}

// computeView is viewOf for any value. The result is memoized.
func (a *Hierarchical) computeView(all resID, r *role, strip traits) resID {
	m, known := a.interned.lookupMemo(opView+operation(strip), all, resID(r.serial))
	if known {
		return m.result
	}
	res := a.value(all)
	out := a.run.scratch[:0]
	for i := range res {
		e := &res[i]
		if strip&hasRevocable != 0 && e.Revocable || strip&hasRefined != 0 && len(e.Reservations) > 1 || strip&hasShared != 0 && e.Shared {
			continue
		}
		if n := len(e.Reservations); n > 0 {
			if owner := e.Reservations[n-1].Role; owner != r.name && !resource.IsDescendant(r.name, owner) {
				continue
			}
		}
		out = append(out, *e)
	}
	a.run.scratch = out
	seen := all
	if len(out) < len(res) {
		seen = a.internScratch(out)
	}
	*m = memoEntry{all, resID(r.serial), seen, opView + operation(strip)}
	return seen
}

// isRefused reports whether a filter of c covers what. If the filter covers the client's whole view
// and the run has not yet allotted from s, it records a cached refusal.
func (a *Hierarchical) isRefused(s *slave, c *client, what resID) bool {
	x := &a.run
	from, to := a.filterRange(s, c.handle)
	for _, p := range a.lists.words(s.filters)[from:to] {
		refused := a.filters.slab.at(filterRef(p).id()).refused
		if len(x.given) == 0 && !s.restricted && a.contains(refused, x.visible) {
			a.cacheRefusal(s, c.handle)
			return true
		}
		if a.contains(refused, what) {
			return true
		}
	}
	return false
}

// allot gives resources of the slave to a client, as a new allotment or as more of one of this run.
func (a *Hierarchical) allot(c *client, l resID) {
	x := &a.run
	s := x.slave
	if i := slices.Index(x.given, c.handle); i >= 0 {
		al := &x.out[x.start+i]
		al.Resources = al.Resources.Add(a.value(l))
	} else {
		x.given = append(x.given, c.handle)
		x.out = append(x.out, Allotment{Framework: c.framework.id, Role: c.role.name, Slave: s.id, Resources: a.value(l)})
		a.addOutstanding(s, c)
		a.countAllotment(c)
	}
	if s.restricted {
		a.restrictions[s.handle], _ = a.restrictions[s.handle].Sub(a.value(l))
	}
	if a.info(l).traits&hasShared != 0 {
		x.shared = false
		s.sharedOffered.add(c.handle)
	}
	a.addHolding(s, c, l)
	a.subtractFree(s, l)
}

// countAllotment moves a client and its roles behind their equals, at their next reorder.
func (a *Hierarchical) countAllotment(c *client) {
	c.count++
	c.role.directCount++
	for n := c.role; n != a.root; n = n.parent {
		n.count++
	}
}
