package queue

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	// idsPrefix is followed by the number of an idBlock.
	idsPrefix = Prefix + "ids/"
	// idsFenceKey holds the number of the first valid block, in decimal. Without it no block is valid.
	// It is stored among the tenants' shares, but no role begins with '-'.
	idsFenceKey = sharePrefix + "-ids"

	// blockWeight closes a block. Until then, each commit that adds to the block writes all of it.
	blockWeight = 128
	// commitBlocks bounds the blocks that one commit writes.
	commitBlocks = 32
)

// An idHash has 96 bits, because a collision would keep a job from running.
type idHash [12]byte

// An endedID is what stays of a record.
type endedID struct {
	hash   idHash
	digest uint32 // see contentDigest
	ended  uint32 // in Unix seconds, rounded up
	name   uint32 // an index of its block's names
}

// An idBlock is one entry of the store, with IDs of one role. The role and a job's name say who may
// forget its ID.
type idBlock struct {
	// These fields are stored.
	role  string
	names []string
	ids   []endedID

	number  uint32
	weight  int    // its IDs, including the freed ones, and as many more as its names take in the store
	latest  uint32 // the latest end among its IDs
	freed   bool   // it lacks an ID that the store still has
	dropped bool
}

// An idTable has the hashes of ended jobs' IDs. Each commit writes the blocks that have changed.
type idTable struct {
	journal *journal

	blockOf map[idHash]uint32 // without pointers, which the garbage collector would have to visit
	blocks  []*idBlock        // by number
	roles   ordered.Map[string, *roleIDs]
	weight  int        // of all blocks
	dirty   []*idBlock // have changed since their last commit began

	first, next uint32 // the numbers of the first valid block, and of the next new one
	fenced      bool   // idsFenceKey is stored
}

type roleIDs struct {
	newest *idBlock
	weight int
}

func (b *idBlock) key() string { return idsPrefix + strconv.FormatUint(uint64(b.number), 10) }

func (b *idBlock) code(c *coder) {
	text(c, &b.role)
	list(c, &b.names, codeID)
	list(c, &b.ids, (*endedID).code)
}

func (e *endedID) code(c *coder) {
	hash := e.hash[:]
	c.bytes(&hash)
	c.bad = c.bad || len(hash) != len(e.hash)
	copy(e.hash[:], hash)
	number(c, &e.digest)
	number(c, &e.ended)
	number(c, &e.name)
}

// find returns the block that has a hash, or nil, and the hash's index there.
func (t *idTable) find(hash idHash) (*idBlock, int) {
	number, found := t.blockOf[hash]
	if !found {
		return nil, 0
	}
	b := t.blocks[t.position(number)]
	return b, slices.IndexFunc(b.ids, func(e endedID) bool { return e.hash == hash })
}

func (t *idTable) position(number uint32) int {
	i, _ := slices.BinarySearchFunc(t.blocks, number, func(b *idBlock, n uint32) int { return cmp.Compare(b.number, n) })
	return i
}

// add replaces any earlier entry of the ID.
func (t *idTable) add(role, name string, e endedID) {
	t.free(e.hash)
	r, known := t.roles.Get(role)
	if !known || r.newest.dropped || r.newest.weight >= blockWeight {
		r = t.appendBlock(&idBlock{role: role, number: t.next})
		t.next++
	}

	b := r.newest
	if !slices.Contains(b.names, name) {
		b.names = append(b.names, name)
		t.addWeight(b, weightOfName(name))
	}
	e.name = uint32(slices.Index(b.names, name))
	b.ids = append(b.ids, e)
	t.index(b, e)
	t.markDirty(b)
}

func weightOfName(name string) int { return 1 + len(name)/storedIDBytes }

func (t *idTable) appendBlock(b *idBlock) *roleIDs {
	r, known := t.roles.Get(b.role)
	if !known {
		r = new(roleIDs)
		t.roles.Set(b.role, r)
	}
	r.newest = b
	t.blocks = append(t.blocks, b)
	return r
}

func (t *idTable) index(b *idBlock, e endedID) {
	if t.blockOf == nil {
		t.blockOf = map[idHash]uint32{}
	}
	t.blockOf[e.hash] = b.number
	b.latest = max(b.latest, e.ended)
	t.addWeight(b, 1)
}

func (t *idTable) addWeight(b *idBlock, n int) {
	r, _ := t.roles.Get(b.role)
	b.weight += n
	r.weight += n
	t.weight += n
	if r.weight == 0 {
		t.roles.Delete(b.role)
	}
}

// free removes a hash, and reports whether it was there.
func (t *idTable) free(hash idHash) bool {
	b, i := t.find(hash)
	if b == nil {
		return false
	}
	b.ids = slices.Delete(b.ids, i, i+1)
	delete(t.blockOf, hash)
	b.freed = true
	t.markDirty(b)
	return true
}

func (t *idTable) markDirty(b *idBlock) {
	if !b.dropped && !slices.Contains(t.dirty, b) {
		t.dirty = append(t.dirty, b)
	}
}

// drop deletes a block.
func (t *idTable) drop(b *idBlock) {
	for _, e := range b.ids {
		delete(t.blockOf, e.hash)
	}
	if len(t.blockOf) == 0 {
		t.blockOf = nil // a map never shrinks
	}
	b.dropped = true
	t.addWeight(b, -b.weight)
	i := t.position(b.number)
	t.blocks = slices.Delete(t.blocks, i, i+1)
	t.dirty = slices.DeleteFunc(t.dirty, func(other *idBlock) bool { return other == b })
	t.deleteKey(b.key())
}

func (t *idTable) deleteKey(key string) {
	t.journal.deletions = append(t.journal.deletions, deletion{key: key})
}

func (t *idTable) oldestOfLargestRole() *idBlock {
	largest := new(roleIDs)
	for _, r := range t.roles.Values() {
		if r.weight > largest.weight {
			largest = r
		}
	}
	return t.blocks[slices.IndexFunc(t.blocks, func(b *idBlock) bool { return b.role == largest.newest.role })]
}

// takeDirty adds changed blocks to a commit. While the store has no room, it adds only those for
// which a Forget waits.
func (t *idTable) takeDirty(commit *batch, noRoom bool) {
	t.dirty = slices.DeleteFunc(t.dirty, func(b *idBlock) bool {
		if len(commit.idBlocks) == commitBlocks || noRoom && !b.freed {
			return false
		}
		c := newWriter(len(b.role) + b.weight*storedIDBytes + 32)
		b.code(c)
		commit.idBlocks = append(commit.idBlocks, b)
		commit.changes = append(commit.changes, keyvalue.Change{Key: b.key(), Value: c.buf})
		return true
	})
	if len(commit.idBlocks) > 0 && !t.fenced {
		commit.changes = append(commit.changes, keyvalue.Change{Key: idsFenceKey, Value: strconv.AppendUint(nil, uint64(t.first), 10)})
	}
}

// committed follows the commit of takeDirty.
func (t *idTable) committed(commit *batch, stored bool) {
	for _, b := range commit.idBlocks {
		if stored {
			b.freed = b.freed && slices.Contains(t.dirty, b) // it may have changed meanwhile
			t.fenced = true
		} else {
			t.markDirty(b)
		}
	}
}

func (t *idTable) loadFence(value []byte) error {
	first, err := strconv.ParseUint(string(value), 10, 32)
	t.first = uint32(first)
	t.fenced = true
	return err
}

// loadBlock collects a stored block for finishLoad.
func (t *idTable) loadBlock(digits string, value []byte) error {
	number, err := strconv.ParseUint(digits, 10, 32)
	b := &idBlock{number: uint32(number)}
	if err := cmp.Or(err, decode(value, b.code)); err != nil {
		return err
	}
	if len(b.names) == 0 || slices.ContainsFunc(b.ids, func(e endedID) bool { return int64(e.name) >= int64(len(b.names)) }) {
		return errors.New("it lacks a name")
	}
	t.blocks = append(t.blocks, b)
	t.next = max(t.next, b.number+1)
	return nil
}

// finishLoad indexes the valid blocks, and deletes the others.
func (t *idTable) finishLoad() {
	if !t.fenced {
		t.first = t.next
	}
	t.next = max(t.next, t.first)
	loaded := t.blocks
	t.blocks = nil
	slices.SortFunc(loaded, func(a, b *idBlock) int { return cmp.Compare(a.number, b.number) })

	for _, b := range loaded {
		if b.number < t.first {
			t.deleteKey(b.key())
			continue
		}
		t.appendBlock(b)
		for _, name := range b.names {
			t.addWeight(b, weightOfName(name))
		}
		ids := b.ids
		b.ids = ids[:0]
		for _, e := range ids {
			t.free(e.hash) // a full store may have kept the earlier block from being written
			b.ids = append(b.ids, e)
			t.index(b, e)
		}
	}
}
