package sparse

import (
	"hash/maphash"
	"sync/atomic"
)

// A Memo keeps a recent value for each of a few names, for packages that may have no lock of their own.
// Names can displace each other, so the caller must check what it loads. It is safe for concurrent use.
type Memo struct {
	values [16]atomic.Value
}

var nameSeed = maphash.MakeSeed()

func (m *Memo) placeOf(name string) *atomic.Value {
	return &m.values[maphash.String(nameSeed, name)%uint64(len(m.values))]
}

// Load returns what was last stored under the name or one that shares its place, or nil.
func (m *Memo) Load(name string) any { return m.placeOf(name).Load() }

// Store keeps a value. All values must have one type.
func (m *Memo) Store(name string, value any) { m.placeOf(name).Store(value) }
