package allocator

import (
	"github.com/meros-project/meros/offer/resource"
)

// A resID identifies an interned resource value; 0 is the empty value. Equal values share an ID
// unless they exceed maxDedupEntries, so identical slaves share one value and its derived data.
type resID int32

// maxDedupEntries is the largest value that is deduplicated. Larger ones rarely repeat and are slow
// to hash.
const maxDedupEntries = 128

// resInfo is an interned value and the data derived from it.
type resInfo struct {
	res     resource.Resources
	all     vec // its scalars
	plain   vec // those that are neither reserved nor revocable
	counted vec // see Hierarchical.countedOf; nil until it is needed
	hash    uint64
	used    bool // mark bit of collectGarbage
	traits  traits
	owner   string // the role that all entries are reserved to, or ""
	scarce  uint64 // scarce kinds that it has any of
}

// internTable interns resource values and memoizes operations on them. An ID stays valid across
// collectGarbage only if a slave, an allocation or a filter refers to it.
type internTable struct {
	info   []resInfo
	unused []resID
	index  []resID // open addressing by hash; 0 where free
	filled int     // occupied slots of index
	memo   []memoEntry
	live   int // resource entries that survived the last collection
	fresh  int // resource entries added since
	every  int // the minimum of fresh for a collection
}

// memoEntry caches the result of an operation on two values.
type memoEntry struct {
	x, y   resID
	result resID
	op     operation
}

type operation int32

const (
	opNone operation = iota
	opAdd
	opSub
	opContains
	opShared // y is 0
	opRest   // y is 0
	opNew
	opView // plus the traits to strip; y is the role's serial number, or 0
)

const failed = resID(-1)

func (a *Hierarchical) info(l resID) *resInfo { return &a.interned.info[l] }

// value returns the resources that an ID stands for. They are immutable.
func (a *Hierarchical) value(l resID) resource.Resources { return a.interned.info[l].res }

func (t *internTable) init() { t.info, t.every = make([]resInfo, 1), 8192 }

// intern returns the ID of res. It retains res if the value is new.
func (a *Hierarchical) intern(res resource.Resources) resID { return a.internValue(res, false) }

// internScratch is intern for a buffer that will be reused: it copies a new value.
func (a *Hierarchical) internScratch(res resource.Resources) resID { return a.internValue(res, true) }

func (a *Hierarchical) internValue(res resource.Resources, scratch bool) resID {
	t := &a.interned
	if len(res) == 0 {
		return 0
	}
	hash, slot := uint64(0), -1
	if len(res) <= maxDedupEntries {
		if 4*(t.filled+1) > 3*len(t.index) {
			t.rehash()
		}
		hash = hashOf(res, a.cfg.Seed)
		mask := uint64(len(t.index) - 1)
		at := hash & mask
		for ; t.index[at] != 0; at = (at + 1) & mask {
			if in := &t.info[t.index[at]]; in.hash == hash && (sameSlice(in.res, res) || identical(in.res, res)) {
				return t.index[at]
			}
		}
		slot = int(at)
	}
	if scratch {
		res = append(make(resource.Resources, 0, len(res)), res...)
	}
	l := resID(len(t.info))
	if n := len(t.unused); n > 0 {
		l = t.unused[n-1]
		t.unused = t.unused[:n-1]
	} else {
		t.info = append(t.info, resInfo{})
	}
	t.info[l] = a.newResInfo(res, hash)
	t.fresh += len(res)
	if slot >= 0 {
		t.index[slot] = l
		t.filled++
	}
	return l
}

// identical is Equal, but also compares volume mounts, because offers show them.
func identical(x, y resource.Resources) bool {
	if !x.Equal(y) {
		return false
	}
	for i := range x {
		if v, w := x[i].Volume, y[i].Volume; v != w && *v != *w {
			return false
		}
	}
	return true
}

// newResInfo computes the derived data of a value.
func (a *Hierarchical) newResInfo(res resource.Resources, hash uint64) resInfo {
	in := resInfo{res: res, hash: hash, traits: traitsOf(res), owner: ownerOfAll(res), scarce: a.scarceOf(res)}
	all := make(vec, 0, vecKinds)
	a.addScalars(&all, res, 1)
	in.all, in.plain = all, all
	if in.traits&(hasReserved|hasRevocable) != 0 {
		plain := make(vec, 0, vecKinds)
		a.addPlain(&plain, res, 1)
		in.plain = plain
	}
	return in
}

// ownerOfAll returns the role that all entries are reserved to, or "" if there is no single one.
func ownerOfAll(res resource.Resources) string {
	owner := ""
	for i := range res {
		of := ownerOf(&res[i])
		if of == "" || i > 0 && of != owner {
			return ""
		}
		owner = of
	}
	return owner
}

// hashOf reads everything that Resources.Equal compares.
func hashOf(res resource.Resources, seed uint64) uint64 {
	h := mixIn(seed, uint64(len(res)))
	for i := range res {
		e := &res[i]
		h = mixText(h, e.Name)
		h = mixIn(h, uint64(e.Type)|uint64(len(e.Reservations))<<8|uint64(boolToInt(e.Revocable))<<62|uint64(boolToInt(e.Shared))<<63)
		h = mixIn(h, uint64(e.Scalar)+uint64(e.Count())<<48)
		for _, x := range e.Ranges {
			h = mixIn(mixIn(h, x.Begin), x.End)
		}
		for _, item := range e.Set {
			h = mixText(h, item)
		}
		for j := range e.Reservations {
			r := &e.Reservations[j]
			h = mixText(mixText(mixIn(h, uint64(r.Type)), r.Role), r.Principal)
			for _, l := range r.Labels {
				h = mixText(mixText(h, l.Key), l.Value)
			}
		}
		if e.Volume != nil {
			h = mixText(mixText(h, e.Volume.ID), e.Volume.Principal)
		}
	}
	return h
}

func mixIn(h, x uint64) uint64 {
	h = (h ^ x) * 0x9e3779b97f4a7c15
	return h ^ h>>29
}

func mixText(h uint64, s string) uint64 {
	h = mixIn(h, uint64(len(s)))
	for ; len(s) >= 8; s = s[8:] {
		h = mixIn(h, uint64(s[0])|uint64(s[1])<<8|uint64(s[2])<<16|uint64(s[3])<<24|uint64(s[4])<<32|uint64(s[5])<<40|uint64(s[6])<<48|uint64(s[7])<<56)
	}
	x := uint64(0)
	for i := range len(s) {
		x = x<<8 | uint64(s[i])
	}
	return mixIn(h, x)
}

// rehash makes room in the index.
func (t *internTable) rehash() {
	size := 64
	for 3*size < 8*(t.filled+1) {
		size *= 2
	}
	t.index, t.filled = make([]resID, size), 0
	for l := range t.info {
		if in := &t.info[l]; len(in.res) > 0 && len(in.res) <= maxDedupEntries {
			t.place(resID(l))
		}
	}
}

func (t *internTable) place(l resID) {
	mask := uint64(len(t.index) - 1)
	at := t.info[l].hash & mask
	for t.index[at] != 0 {
		at = (at + 1) & mask
	}
	t.index[at] = l
	t.filled++
}

// lookupMemo returns the cache slot for an operation, and whether it holds the result.
func (t *internTable) lookupMemo(op operation, x, y resID) (m *memoEntry, known bool) {
	if size := min(1<<13, 256+4*len(t.info)); len(t.memo)*2 < size {
		n := 256
		for n < size {
			n *= 2
		}
		t.memo = make([]memoEntry, min(n, 1<<13))
	}
	h := (uint64(x)<<32 ^ uint64(y)<<4 ^ uint64(op)) * 0x9e3779b97f4a7c15
	m = &t.memo[h>>40&uint64(len(t.memo)-1)]
	return m, m.op == op && m.x == x && m.y == y
}

// add returns the sum of x and y.
func (a *Hierarchical) add(x, y resID) resID {
	switch {
	case x == 0:
		return y
	case y == 0:
		return x
	}
	m, known := a.interned.lookupMemo(opAdd, x, y)
	if !known {
		*m = memoEntry{x, y, a.intern(a.value(x).Add(a.value(y))), opAdd}
	}
	return m.result
}

// sub returns what is left of x without y, or failed when y is not in x.
func (a *Hierarchical) sub(x, y resID) resID {
	switch {
	case y == 0:
		return x
	case x == y:
		return 0
	}
	m, known := a.interned.lookupMemo(opSub, x, y)
	if !known {
		result := failed
		if left, ok := a.value(x).Sub(a.value(y)); ok {
			result = a.intern(left)
		}
		*m = memoEntry{x, y, result, opSub}
	}
	return m.result
}

// contains reports whether y is in x.
func (a *Hierarchical) contains(x, y resID) bool {
	if x == y || y == 0 {
		return true
	}
	m, known := a.interned.lookupMemo(opContains, x, y)
	if !known {
		*m = memoEntry{x, y, resID(boolToInt(a.value(x).Contains(a.value(y)))), opContains}
	}
	return m.result == 1
}

// sharedOf returns the shared volumes in l.
func (a *Hierarchical) sharedOf(l resID) resID {
	if a.info(l).traits&hasShared == 0 {
		return 0
	}
	m, known := a.interned.lookupMemo(opShared, l, 0)
	if !known {
		*m = memoEntry{l, 0, a.intern(selectShared(a.value(l), true)), opShared}
	}
	return m.result
}

// nonSharedOf returns l without its shared volumes.
func (a *Hierarchical) nonSharedOf(l resID) resID {
	if a.info(l).traits&hasShared == 0 {
		return l
	}
	m, known := a.interned.lookupMemo(opRest, l, 0)
	if !known {
		*m = memoEntry{l, 0, a.intern(selectShared(a.value(l), false)), opRest}
	}
	return m.result
}

// collectGarbage frees unreferenced values by mark and sweep, once enough new ones have been added.
func (a *Hierarchical) collectGarbage() {
	t := &a.interned
	if t.fresh < max(t.every, t.live/4) {
		return
	}
	for _, s := range a.slaves {
		if s == nil {
			continue
		}
		for _, l := range [...]resID{s.total, s.free, s.shared, s.refusedFree} {
			t.info[l].used = true
		}
		for _, h := range a.lists.words(s.held) {
			t.info[holding(h).resID()].used = true
		}
		for _, p := range a.lists.words(s.filters) {
			t.info[a.filters.slab.at(filterRef(p).id()).refused].used = true
		}
	}
	t.live, t.fresh, t.unused = 0, 0, t.unused[:0]
	t.info[0].used = false
	for l := 1; l < len(t.info); l++ {
		in := &t.info[l]
		if !in.used {
			*in = resInfo{}
			t.unused = append(t.unused, resID(l))
		}
		in.used = false
		t.live += len(in.res)
	}
	clear(t.memo)
	t.filled = len(t.info) - 1 - len(t.unused)
	t.rehash()
}
