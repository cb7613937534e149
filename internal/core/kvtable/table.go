package kvtable

import (
	"strings"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A Table is the contents of a store. The zero value is empty. It belongs to one goroutine; copies are independent of each other and cost
// nothing to make.
type Table struct {
	entries  ordered.Map[string, version] // nil until the first write
	revision uint64
	bytes    int64
	backing  Backing // nil keeps all values in memory
}

// Copy returns a table with the same contents.
//
//go:noinline
func (t *Table) Copy() *Table {
	out := *t
	if t.entries != nil {
		out.entries = ordered.Copy(t.entries)
	}
	return &out
}

// prepareWrite creates the entries of a zero Table.
func (t *Table) prepareWrite() {
	if t.entries == nil {
		t.entries = ordered.NewMap[string, version]()
	}
}

// Revision is that of the last commit; 0 before the first.
func (t *Table) Revision() uint64 { return t.revision }

// Bytes is how full the table is: the keys and values, and Overhead for each entry.
func (t *Table) Bytes() int64 { return t.bytes }

// Len is the number of entries.
func (t *Table) Len() int {
	if t.entries == nil {
		return 0
	}
	return t.entries.Len()
}

func charge(key string, value int) int64 { return int64(len(key) + value + Overhead) }

// Commit makes all changes, which Check has passed, or none. The table may have room bytes more afterwards; a commit that makes it no fuller is
// always made. It keeps the values.
func (t *Table) Commit(changes []keyvalue.Change, room int64) Outcome {
	t.prepareWrite()
	if mayFail(changes, room) {
		if refused := t.judge(changes, room); refused.Reason != offer.ReasonNone {
			return refused
		}
	}
	t.revision++
	for i := range changes {
		if c := &changes[i]; !c.Delete {
			t.Load(keyvalue.Entry{Key: strings.Clone(c.Key), Value: c.Value, Revision: t.revision}) // the key may be cut from something longer
		} else if old, there := t.entries.Delete(c.Key); there {
			t.bytes -= charge(c.Key, old.len())
			t.release(old)
		}
	}
	return Outcome{Revision: t.revision}
}

// mayFail reports whether a commit's outcome depends on the present entries. Few do, and the others
// need one search for each change instead of two.
func mayFail(changes []keyvalue.Change, room int64) bool {
	for i := range changes {
		c := &changes[i]
		if c.If != keyvalue.Any {
			return true
		}
		if !c.Delete {
			room -= charge(c.Key, len(c.Value))
		}
	}
	return room < 0
}

// judge returns why a commit is refused, or the zero Outcome.
func (t *Table) judge(changes []keyvalue.Change, room int64) Outcome {
	grows := int64(0)
	for i := range changes {
		c := &changes[i]
		old, there := t.entries.Get(c.Key)
		if !c.If.Met(old.revision) {
			return Outcome{Reason: offer.ReasonConditionFailed, Key: c.Key, Has: old.revision}
		}
		if there {
			grows -= charge(c.Key, old.len())
		}
		if !c.Delete {
			grows += charge(c.Key, len(c.Value))
		}
	}
	if grows > max(room, 0) {
		return Outcome{Reason: offer.ReasonLimitReached}
	}
	return Outcome{}
}

// Resume makes an empty table go on after a revision, with what Load then puts into it.
func (t *Table) Resume(revision uint64) { t.revision = revision }

// Load puts an entry back as it was.
func (t *Table) Load(e keyvalue.Entry) {
	t.prepareWrite()
	if old, there := t.entries.Set(e.Key, t.keep(e)); there {
		t.bytes -= charge(e.Key, old.len())
		t.release(old)
	}
	t.bytes += charge(e.Key, len(e.Value))
}

// Scan calls f for the entries whose keys begin with prefix, from the key from on, in order, until it returns false.
// A table with a backing needs Read instead.
func (t *Table) Scan(prefix, from string, f func(keyvalue.Entry) bool) {
	if err := t.Read(prefix, from, f); err != nil {
		panic(err)
	}
}

// Read is Scan that ends with the error of a cold value.
func (t *Table) Read(prefix, from string, f func(keyvalue.Entry) bool) (err error) {
	t.ascend(prefix, from, func(key string, v version) bool {
		var value []byte
		value, err = v.read()
		return err == nil && f(keyvalue.Entry{Key: key, Value: value, Revision: v.revision})
	})
	return err
}

// Value returns the value of a key, or nil if it has none.
func (t *Table) Value(key string) ([]byte, error) {
	v, _ := t.find(key)
	return v.read()
}

func (t *Table) find(key string) (version, bool) {
	if t.entries == nil {
		return version{}, false
	}
	return t.entries.Get(key)
}

func (t *Table) ascend(prefix, from string, f func(string, version) bool) {
	if t.entries != nil {
		t.entries.Ascend(max(prefix, from), func(key string, v version) bool { return strings.HasPrefix(key, prefix) && f(key, v) })
	}
}

// A Place is where a list that is read in pages goes on: at a key, behind so many bytes of its value. The zero value is the beginning.
type Place struct {
	Key    string
	Offset uint64
}

// Page returns entries whose keys begin with prefix, from a place on, about bytes bytes of them, and where the next page begins: the zero Place if
// there is none. A value that does not fit is cut, and its entry comes again with the rest. With one set, only the entry whose key is prefix is read.
// A table with a backing needs ReadPage instead.
func (t *Table) Page(prefix string, from Place, one bool, bytes int) (entries []keyvalue.Entry, next Place) {
	entries, next, err := t.ReadPage(prefix, from, one, bytes)
	if err != nil {
		panic(err)
	}
	return entries, next
}

// ReadPage is Page that returns the error of a cold value.
func (t *Table) ReadPage(prefix string, from Place, one bool, bytes int) (entries []keyvalue.Entry, next Place, err error) {
	t.ascend(prefix, from.Key, func(key string, v version) bool {
		if one && key != prefix {
			return false
		}
		if bytes <= 0 {
			next = Place{Key: key}
			return false
		}
		e := keyvalue.Entry{Key: key, Revision: v.revision}
		if e.Value, err = v.read(); err != nil {
			return false
		}
		start := uint64(0)
		if e.Key == from.Key {
			start = min(from.Offset, uint64(len(e.Value)))
		}
		end := min(start+uint64(bytes), uint64(len(e.Value)))
		whole := end == uint64(len(e.Value))
		bytes -= len(e.Key) + int(end-start) + Overhead
		e.Value = e.Value[start:end:end]
		entries = append(entries, e)
		if !whole {
			next = Place{Key: e.Key, Offset: end}
		}
		return whole
	})
	return entries, next, err
}

// Join appends a page to those before it: an entry that comes again has the rest of its value. The first page's value is copied when it grows.
func Join(list, page []keyvalue.Entry) []keyvalue.Entry {
	if n := len(list); n > 0 && len(page) > 0 && list[n-1].Key == page[0].Key {
		list[n-1].Value = append(list[n-1].Value, page[0].Value...)
		page = page[1:]
	}
	return append(list, page...)
}
