package queue

import (
	"bytes"
	"crypto/sha256"
	"time"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A call's answers and signals are most of its record, and as a rule only grow. A write leaves out
// those that the store has, which then assembles the same record as from a whole write.

// noPatchesFor is how long no patch is tried after the store has refused one. It refuses them for as
// long as its masters can go back to release 14.
const noPatchesFor = 10 * time.Minute

// A storedList says where the last write has put a list in the record. The zero value stands for
// unknown, or too short to matter.
type storedList struct {
	at, length int32
	// sum is no CRC, whose collisions the store's check of the patched value would share.
	sum [8]byte
}

// patchHistory shortens a result of changeFor, if it can. It notes what the store will then have.
func (q *Queue) patchHistory(j *record, c keyvalue.Change, size int) keyvalue.Change {
	f := j.flow()
	if f == nil {
		return c
	}
	if j.finished() || !q.storeTakesPatches() { // a settled record may be rewritten without its input
		j.forgetStoredLists()
		return c
	}

	var kept []keptprefix.Range
	prefixLength, from := size-len(c.Value), 0
	for i, list := range [...][]byte{openList(f.Answers), openList(f.Signals)} {
		old := f.stored[i]
		f.stored[i] = storedList{}
		found := bytes.LastIndex(c.Value[from:], list)
		if len(list) < minKeptPrefix || found < 0 {
			continue
		}

		at := from + found
		from = at + len(list)
		f.stored[i] = storedList{at: int32(prefixLength + at), length: int32(len(list)), sum: listSum(list)}
		if old.begins(list) {
			kept = append(kept, keptprefix.Range{At: at, StoredAt: int(old.at), Length: int(old.length)})
		}
	}
	if len(kept) == 0 {
		return c
	}

	prefix := keptprefix.Condition()
	if c.If != keyvalue.Any {
		prefix = uint64(c.If)
	}
	patch, condition := keptprefix.Patch(prefix, c.Value, kept)
	return keyvalue.Change{Key: c.Key, Value: patch, If: keyvalue.Condition(condition)}
}

func (q *Queue) storeTakesPatches() bool {
	return q.storeKeepsPrefixes() && !q.clock.Before(q.journal.noPatchesUntil)
}

// openList returns a list as the record has it, up to where it or its last element can grow. A timeout
// is marked as handled after it was stored.
func openList(list any) []byte { return bytes.TrimSuffix(sparse.Encode(list), []byte("}]")) }

func (s storedList) begins(list []byte) bool {
	return s.length > 0 && int(s.length) <= len(list) && listSum(list[:s.length]) == s.sum
}

func listSum(list []byte) [8]byte {
	sum := sha256.Sum256(list)
	return [8]byte(sum[:])
}

// forgetStoredLists has the job's next write include its whole history.
func (j *record) forgetStoredLists() {
	if f := j.flow(); f != nil {
		clear(f.stored[:])
	}
}
