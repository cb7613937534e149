package registry

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A StoreRecord holds the metadata of a framework's store. Here and below, Framework is the number
// in the framework's ID.
type StoreRecord struct {
	Framework uint64
	Revision  uint64 // of the last commit
	Seq       uint64 // of the last call
	Outcomes  []kvtable.Outcome
}

// A StagedRecord is a part of an incomplete commit.
type StagedRecord struct {
	Framework uint64
	Changes   []keyvalue.Change
}

// An EntryRecord is an entry of a store. A large value continues in further records with the same
// key.
type EntryRecord struct {
	Framework uint64
	Entry     keyvalue.Entry
}

// entryPiece is how much of a value is in one record of an export.
const entryPiece = 1 << 20

// RecordKind implements Record, here and below.
func (*StoreRecord) RecordKind() RecordKind  { return RecordStore }
func (*StagedRecord) RecordKind() RecordKind { return RecordStaged }
func (*EntryRecord) RecordKind() RecordKind  { return RecordEntry }

// exportStores streams the stores, kind by kind, and counts them.
func (v *View) exportStores(yield func(Record) bool) (counts Trailer, more bool) {
	more = true
	v.stores.Scan(func(n uint64, st *store) bool {
		counts.Stores++
		more = yield(&StoreRecord{Framework: n, Revision: st.table.Revision(), Seq: st.seq, Outcomes: st.outcomes})
		return more
	})
	if more {
		v.stores.Scan(func(n uint64, st *store) bool {
			for _, part := range st.staged {
				counts.Staged++
				if more = yield(&StagedRecord{Framework: n, Changes: part}); !more {
					break
				}
			}
			return more
		})
	}
	if more {
		v.stores.Scan(func(n uint64, st *store) bool {
			err := st.table.Read("", "", func(e keyvalue.Entry) bool {
				counts.Entries++
				for rest := e.Value; more; rest = rest[len(e.Value):] {
					e.Value = rest[:min(len(rest), entryPiece)]
					more = yield(&EntryRecord{Framework: n, Entry: e})
					if len(e.Value) == len(rest) {
						break
					}
				}
				return more
			})
			if err != nil {
				yield(&Unreadable{err})
				more = false
			}
			return more
		})
	}
	return counts, more
}

// storeImport is the progress of the import of stores.
type storeImport struct {
	counts Trailer
	last   EntryRecord // the next record may continue its value
}

func (im *importer) addStore(r *StoreRecord) error {
	if _, ok := im.s.frameworks.Get(r.Framework); !ok {
		return fmt.Errorf("store of framework %d: that is not on record", r.Framework)
	}
	st := im.s.mutableStore(r.Framework)
	st.table.Resume(r.Revision)
	st.seq, st.outcomes = r.Seq, r.Outcomes
	im.stores.counts.Stores++
	return nil
}

func (im *importer) storeFor(n uint64) (*store, error) {
	st, ok := im.s.stores.Get(n)
	if !ok {
		return nil, fmt.Errorf("entry of framework %d: that has no store", n)
	}
	return st, nil
}

func (im *importer) addStaged(r *StagedRecord) error {
	st, err := im.storeFor(r.Framework)
	if err != nil {
		return err
	}
	size := storeCallBytes([][]keyvalue.Change{r.Changes})
	st.staged = append(st.staged, r.Changes)
	st.stagedBytes += size
	im.s.storeBytes += size
	im.stores.counts.Staged++
	return nil
}

func (im *importer) addEntry(r *EntryRecord) error {
	st, err := im.storeFor(r.Framework)
	if err != nil {
		return err
	}
	e := r.Entry
	if e.Key == "" || e.Revision == 0 || e.Revision > st.table.Revision() {
		return fmt.Errorf("entry %.40q of framework %d: revision %d is not one of its store", e.Key, r.Framework, e.Revision)
	}
	if last := &im.stores.last; last.Framework == r.Framework && last.Entry.Key == e.Key {
		e.Value = append(last.Entry.Value, e.Value...)
	} else {
		im.stores.counts.Entries++
	}
	before := st.table.Bytes()
	st.table.Load(e)
	im.s.storeBytes += st.table.Bytes() - before
	im.stores.last = EntryRecord{Framework: r.Framework, Entry: e}
	return nil
}
