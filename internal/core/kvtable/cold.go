package kvtable

import (
	"hash/crc32"
	"slices"

	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	// minCold is the size from which a value may leave memory, and from which an outline cuts it.
	minCold = 512
	// The first and last bytes of a cold value stay in memory, for outlines.
	headBytes, tailBytes = 32, 64
)

// A Backing decides which large values of its tables leave memory, and keeps those.
type Backing interface {
	// Keep is called for each large value that enters a table. It returns nil if the value stays in
	// memory, and Forget then follows when the value leaves the table.
	Keep(value []byte) Cold
	Forget(bytes int)
}

// A Cold is a value that has left memory. It is safe for concurrent use.
type Cold interface {
	Len() int
	// Sum returns the value's CRC-32 (IEEE).
	Sum() uint32
	// Read returns exactly the value that was kept, or an error.
	Read() ([]byte, error)
	// Release says that the value has left its table. Copies of the table may still read it.
	Release()
}

// A version is an Entry without its key.
type version struct {
	value    []byte // only the head and the tail if it is cold
	revision uint64
	cold     Cold
}

func (v version) len() int {
	if v.cold != nil {
		return v.cold.Len()
	}
	return len(v.value)
}

func (v version) read() ([]byte, error) {
	if v.cold != nil {
		return v.cold.Read()
	}
	return v.value, nil
}

func (v version) sum() uint32 {
	if v.cold != nil {
		return v.cold.Sum()
	}
	return crc32.ChecksumIEEE(v.value)
}

// New returns an empty table with a backing, which may be nil. Of such a table and its copies,
// only the newest may be changed.
func New(b Backing) *Table { return &Table{backing: b} }

func (t *Table) keep(e keyvalue.Entry) version {
	v := version{value: e.Value, revision: e.Revision}
	if t.backing == nil || len(e.Value) < minCold {
		return v
	}
	v.cold = t.backing.Keep(e.Value)
	if v.cold != nil {
		v.value = slices.Concat(e.Value[:headBytes], e.Value[len(e.Value)-tailBytes:])
	}
	return v
}

func (t *Table) release(v version) {
	switch {
	case v.cold != nil:
		v.cold.Release()
	case t.backing != nil && len(v.value) >= minCold:
		t.backing.Forget(len(v.value))
	}
}

// Release notifies the backing that the table will not change again, and that only readers need its
// values.
func (t *Table) Release() {
	t.ascend("", "", func(_ string, v version) bool {
		t.release(v)
		return true
	})
}

// A Query asks for parts of values. With Places it asks for each of these values from its offset on.
// Without, it asks for the outlines of the values whose keys begin with Prefix, from the key From on.
type Query struct {
	Places       []Place
	Prefix, From string
}

// An Excerpt is a part of a value. For a Place, Head is the rest of the value. An outline has all of
// a short value in Head, and of a long one the first bytes in Head and the last in Tail.
type Excerpt struct {
	Key        string
	Missing    bool   // the key of a Place does not exist
	Length     uint64 // of the whole value
	Sum        uint32 // its CRC-32 (IEEE)
	Head, Tail []byte
}

// Excerpts answer a Query: for the first of its places, or with a page of outlines.
type Excerpts struct {
	List  []Excerpt
	Next  string // the key at which the next page of outlines begins; empty after the last
	Limit int64  // the bytes to which the store may grow; zero if that is not known
	// LowMemory and LowDisk say what a master is short of, if new work is refused below Limit.
	LowMemory, LowDisk bool
}

// Excerpts answers a query with about so many bytes. Outlines read nothing from the backing.
func (t *Table) Excerpts(q Query, bytes int) (out Excerpts, err error) {
	if len(q.Places) > 0 {
		out.List, err = t.excerptsAt(q.Places, bytes)
		return out, err
	}
	t.ascend(q.Prefix, q.From, func(key string, v version) bool {
		if bytes <= 0 {
			out.Next = key
			return false
		}
		x := Excerpt{Key: key, Length: uint64(v.len()), Sum: v.sum(), Head: v.value}
		if v.len() >= minCold {
			x.Head, x.Tail = v.value[:headBytes], v.value[len(v.value)-tailBytes:]
		}
		out.List = append(out.List, x)
		bytes -= len(key) + len(x.Head) + len(x.Tail) + Overhead
		return true
	})
	return out, nil
}

func (t *Table) excerptsAt(places []Place, bytes int) (excerpts []Excerpt, err error) {
	for _, p := range places {
		v, found := t.find(p.Key)
		start := int(min(p.Offset, uint64(v.len())))
		bytes -= len(p.Key) + v.len() + Overhead // a cold value is read whole, for its checksum
		if bytes < 0 && len(excerpts) > 0 {
			break
		}
		value, err := v.read()
		if err != nil {
			return nil, err
		}
		excerpts = append(excerpts, Excerpt{Key: p.Key, Missing: !found, Length: uint64(len(value)), Sum: v.sum(), Head: value[start:]})
	}
	return excerpts, nil
}
