package allocator

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// slave is the state of one slave. Unless it is overcommitted, free plus the allocations equals
// total, not counting shared volumes, which are never used up. Records are allocated in chunks, and
// the fields that a run reads fill the first two cache lines.
type slave struct {
	handle      int32
	class       int32 // for constraints; none until one is evaluated
	free        resID // total without shared volumes and without what is held
	refusedFree resID // the value of free for which the cached refusals hold
	shared      resID // the shared volumes of total
	total       resID
	held        list // of holding

	// filters is sorted by client. refusalCount counts the filters of clients that have a cached
	// refusal. Cached refusals are bits in filters, or in the refusals bitset if there are many
	// filters.
	filters       list // of filterRef
	refusalCount  uint32
	refusalBitset bool // cached refusals are in the bitset

	active        bool // activated and on the whitelist
	activated     bool // as set by SlaveActive
	overcommitted bool // more is allocated than total
	remote        bool
	// splitSensitive is set if taking resources may enable other offers: a quota reduced one of
	// several entries of a kind, or offers are partial.
	splitSensitive bool
	retry          bool // in Hierarchical.retrySlaves
	restricted     bool // has an entry in Hierarchical.restrictions

	seq         uint64 // order of arrival
	id          offer.SlaveID
	maintenance *maintenance // nil when nothing is planned
	// sharedOffered holds the clients that were offered the shared volumes since the slave last
	// changed. Each has an allocation here.
	sharedOffered bitset
	lastRun       uint64 // run.serial of the last run that tried it

	refusals   list
	changed    int64 // position after its last entry in Hierarchical.changes
	unanswered []unanswered
	hostname   string
	attributes []offer.Attribute
	domain     offer.Domain
}

// slaveChunk is the largest number of slave records that are allocated together.
const slaveChunk = 64

// newSlave returns a slave with a handle of its own.
func (a *Hierarchical) newSlave() *slave {
	if n := len(a.freeSlave); n > 0 {
		s := a.freeSlave[n-1]
		a.freeSlave = a.freeSlave[:n-1]
		*s = slave{handle: s.handle}
		a.slaves[s.handle] = s
		return s
	}
	h := len(a.slaves)
	if h == len(a.chunk)+a.chunkAt {
		a.chunk, a.chunkAt = make([]slave, min(slaveChunk, 4+h)), h
	}
	s := &a.chunk[h-a.chunkAt]
	s.handle = int32(h)
	a.slaves = append(a.slaves, s)
	a.slaveSeqs = append(a.slaveSeqs, 0)
	return s
}

// A holding is one client's allocation on a slave. It packs the client's handle and a resID.
type holding uint64

func newHolding(client int32, l resID) holding { return holding(uint64(client)<<32 | uint64(l)) }
func (h holding) client() int32                { return int32(h >> 32) }
func (h holding) resID() resID                 { return resID(uint32(h)) }

// traits say which entries a view of resources may have to strip.
type traits uint8

const (
	hasRevocable traits = 1 << iota
	hasShared
	hasRefined
	hasReserved
	strippable = hasRevocable | hasShared | hasRefined
)

func traitsOf(r resource.Resources) traits {
	t := traits(0)
	for i := range r {
		e := &r[i]
		if e.Revocable {
			t |= hasRevocable
		}
		if e.Shared {
			t |= hasShared
		}
		if n := len(e.Reservations); n > 0 {
			t |= hasReserved
			if n > 1 {
				t |= hasRefined
			}
		}
	}
	return t
}

func (s *slave) offerable() bool { return s.free != 0 || s.shared != 0 }

func (a *Hierarchical) addSlave(ev SlaveAdded) {
	if old := a.slaveIndex[ev.Slave.ID]; old != nil {
		a.removeSlave(old)
	}
	s := a.newSlave()
	a.slaveSeq++
	s.seq, s.id, s.activated, s.class = a.slaveSeq, ev.Slave.ID, !ev.Inactive, none
	a.slaveIndex[s.id] = s
	a.slaveSeqs[s.handle] = s.seq
	a.setSlaveInfo(s, ev.Slave)
	s.active = s.activated && a.whitelisted(s)
	a.setTotal(s, a.intern(ev.Slave.Resources))
	for _, used := range ev.Used {
		used.Slave = s.id
		a.applyUsed(used)
	}
	a.markDirty(s)
}

func (a *Hierarchical) setSlaveInfo(s *slave, from offer.Slave) {
	a.forgetClass(s)
	a.tiers.forget(s.handle)
	s.hostname, s.attributes, s.domain = from.Hostname, slices.Clone(from.Attributes), from.Domain
	s.remote = a.cfg.Region != "" && s.domain.Region != "" && s.domain.Region != a.cfg.Region
}

// setTotal replaces a slave's total and all that follows from it.
func (a *Hierarchical) setTotal(s *slave, total resID) {
	a.total.addVec(a.info(s.total).all, -1)
	a.total.addVec(a.info(total).all, 1)
	for _, e := range a.value(total) {
		a.kinds.of(e.Name) // a minimum may name ranges and sets too
	}
	a.epoch++
	old := s.total
	s.total = total
	a.chargeReservations(total, 1)
	a.chargeReservations(old, -1)
	a.resetDerived(s)
	a.recomputeFree(s)
}

// resetDerived recomputes a slave's shared volumes and drops its caches after its total changed.
func (a *Hierarchical) resetDerived(s *slave) {
	s.shared = a.sharedOf(s.total)
	a.clearCachedRefusals(s)
	s.refusedFree = 0
	clear(s.sharedOffered)
}

// reofferShared lets every client be offered the slave's shared volumes again.
func (a *Hierarchical) reofferShared(s *slave) {
	if len(s.sharedOffered) > 0 {
		clear(s.sharedOffered)
		a.clearCachedRefusals(s)
	}
}

func (a *Hierarchical) updateSlave(ev SlaveUpdated) {
	s := a.slaveIndex[ev.Slave.ID]
	if s == nil {
		return
	}
	same := s.hostname == ev.Slave.Hostname && s.domain == ev.Slave.Domain && slices.EqualFunc(s.attributes, ev.Slave.Attributes, sameAttribute)
	if !same {
		a.clearSlaveFilters(s)
		a.reofferShared(s)
		a.setSlaveInfo(s, ev.Slave)
		a.updateSlaveActive(s)
	}
	if total := a.intern(ev.Slave.Resources); total != s.total && !a.value(s.total).Equal(ev.Slave.Resources) {
		a.setTotal(s, total)
	} else if same {
		return
	}
	a.markDirty(s)
}

func sameAttribute(x, y offer.Attribute) bool {
	if x.Name != y.Name || x.Text != y.Text || !x.Ranges.Equal(y.Ranges) || (x.Scalar == nil) != (y.Scalar == nil) {
		return false
	}
	return x.Scalar == nil || *x.Scalar == *y.Scalar
}

func (a *Hierarchical) activateSlave(ev SlaveActive) {
	s := a.slaveIndex[ev.Slave]
	if s != nil {
		s.activated = ev.Active
		a.updateSlaveActive(s)
	}
}

func (a *Hierarchical) removeSlave(s *slave) {
	if s == nil {
		return
	}
	delete(a.restrictions, s.handle)
	a.clearSlaveFilters(s)
	a.endMaintenance(s)
	a.answerSlave(s)
	a.forgetClass(s)
	for s.held.n > 0 {
		h := holding(a.lists.words(s.held)[s.held.n-1])
		a.removeHolding(s, a.clients[h.client()], h.resID())
	}
	a.setTotal(s, 0)
	if a.isDirty.has(s.handle) {
		a.isDirty.remove(s.handle)
		a.dirtyCount--
		if a.dirtyCount == 0 {
			a.dirty = a.dirty[:0]
		}
	}
	delete(a.slaveIndex, s.id)
	a.slaves[s.handle] = nil
	a.freeSlave = append(a.freeSlave, s)
}

// recomputeFree recomputes a slave's free resources from its total and allocations.
func (a *Hierarchical) recomputeFree(s *slave) {
	was := s.free
	s.free, s.overcommitted = a.expectedFree(s)
	if s.active {
		a.available.addVec(a.info(was).plain, -1)
		a.available.addVec(a.info(s.free).plain, 1)
	}
	a.updateWithFree(s)
	a.markDirty(s)
}

// expectedFree returns what a slave has left, and whether more is held than there is.
func (a *Hierarchical) expectedFree(s *slave) (free resID, over bool) {
	free = a.nonSharedOf(s.total)
	for _, h := range a.lists.words(s.held) {
		used := a.nonSharedOf(holding(h).resID())
		left := a.sub(free, used)
		if left == failed {
			over = true
			left = a.sub(free, a.intern(clip(a.value(free), a.value(used))))
		}
		free = left
	}
	return free, over
}

// addFree returns l to the slave's free resources.
func (a *Hierarchical) addFree(s *slave, l resID) {
	a.reofferShared(s)
	if s.overcommitted {
		a.recomputeFree(s)
		return
	}
	l = a.nonSharedOf(l)
	s.free = a.add(s.free, l)
	if s.active {
		a.available.addVec(a.info(l).plain, 1)
	}
	a.updateWithFree(s)
	a.markDirty(s)
}

// subtractFree removes l from the slave's free resources.
func (a *Hierarchical) subtractFree(s *slave, l resID) {
	l = a.nonSharedOf(l)
	left := a.sub(s.free, l)
	if left == failed || s.overcommitted && s.free != l {
		a.recomputeFree(s)
		return
	}
	s.free = left
	if s.active {
		a.available.addVec(a.info(l).plain, -1)
	}
	a.updateWithFree(s)
}

// sameSlice reports whether x and y are the same slice in memory.
func sameSlice(x, y resource.Resources) bool {
	return len(x) == len(y) && (len(x) == 0 || &x[0] == &y[0])
}

// selectShared returns the shared entries of r, or all others.
func selectShared(r resource.Resources, shared bool) resource.Resources {
	n := 0
	for i := range r {
		if r[i].Shared == shared {
			n++
		}
	}
	switch n {
	case len(r):
		return r
	case 0:
		return nil
	}
	out := make(resource.Resources, 0, n)
	for i := range r {
		if r[i].Shared == shared {
			out = append(out, r[i])
		}
	}
	return out
}

// clip returns the part of want that is in have.
func clip(have, want resource.Resources) resource.Resources { return have.Intersect(want) }

// bitset is a set of handles.
type bitset []uint64

func (b bitset) has(h int32) bool { return int(h>>6) < len(b) && b[h>>6]&(1<<(h&63)) != 0 }

// all iterates over the handles from low to high.
func (b bitset) all() iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for i, word := range b {
			for ; word != 0; word &= word - 1 {
				if !yield(int32(i<<6 | bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

func (b *bitset) add(h int32) {
	for len(*b) <= int(h>>6) {
		*b = append(*b, 0)
	}
	(*b)[h>>6] |= 1 << (h & 63)
}

func (b bitset) remove(h int32) {
	if int(h>>6) < len(b) {
		b[h>>6] &^= 1 << (h & 63)
	}
}
