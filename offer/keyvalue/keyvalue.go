package keyvalue

import "math"

// An Entry is a key with its value.
type Entry struct {
	Key      string // 1 to store.MaxKey bytes
	Value    []byte // shared with the store: do not change it
	Revision uint64 // of the commit that wrote it last, at least 1; revisions of a store only rise. 0 stands for a key that is not there
}

// A Change sets or deletes one key.
type Change struct {
	Key    string // 1 to store.MaxKey bytes, once in a commit
	Value  []byte // the store may keep it: do not change it afterwards
	Delete bool   // instead of setting it; a key that is not there may be deleted
	// If is the condition under which the whole commit is made. The zero value asks nothing.
	If Condition
}

// A Condition says what a key must have before a commit: Any, Absent, or store.At(revision).
type Condition uint64

const (
	// Any is met whatever the key has.
	Any Condition = 0
	// Absent is met while the key is not there.
	Absent Condition = math.MaxUint64
)

// Met reports whether a key whose entry has that revision, 0 if there is none, is as c asks.
func (c Condition) Met(revision uint64) bool {
	switch c {
	case Any:
		return true
	case Absent:
		return revision == 0
	}
	return uint64(c) == revision
}
