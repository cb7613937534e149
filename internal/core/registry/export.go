package registry

import (
	"errors"
	"fmt"
	"iter"

	"github.com/meros-project/meros/internal/core/kvtable"
)

// Export streams the view one record at a time, so a snapshot of any size needs little memory. The
// records belong to the registry and must not be changed. If a cold value cannot be read, the last
// record is an Unreadable.
func (v *View) Export() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if v.failure != nil {
			yield(&Unreadable{v.failure})
			return
		}
		head := v.header
		more := yield(&head)
		if more {
			v.slaves.Scan(func(_ uint64, r *SlaveRecord) bool { more = yield(r); return more })
		}
		if more {
			v.gone.Scan(func(n uint64, _ struct{}) bool { more = yield(&GoneRecord{n}); return more })
		}
		if more {
			v.frameworks.Scan(func(_ uint64, r *FrameworkRecord) bool { more = yield(r); return more })
		}
		if more {
			v.roles.Scan(func(_ string, r *RoleRecord) bool { more = yield(r); return more })
		}
		if more {
			v.history.Scan(func(_ uint64, r *KeyRecord) bool { more = yield(r); return more })
		}
		var trailer Trailer
		if more {
			trailer, more = v.exportStores(yield)
		}
		if more && v.exportItems(yield) {
			trailer.Items = v.items.Len()
			trailer.Slaves, trailer.Gone, trailer.Frameworks = v.slaves.Len(), v.gone.Len(), v.frameworks.Len()
			trailer.Roles, trailer.Keys = v.roles.Len(), v.history.Len()
			yield(&trailer)
		}
	}
}

// ErrTorn means that an export ended before its trailer.
var ErrTorn = errors.New("registry: the snapshot ends before its trailer")

// Import rebuilds a state from the records of Export, which it keeps. It fails as a whole on an
// error of the stream, a record out of order, an ID that was never issued, or counts that differ
// from the trailer's.
func Import(records iter.Seq2[Record, error]) (*State, error) { return ImportBacked(records, nil) }

// ImportBacked is Import into a state from NewBacked.
func ImportBacked(records iter.Seq2[Record, error], b kvtable.Backing) (*State, error) {
	im := importer{s: NewBacked(b)}
	for r, err := range records {
		if err != nil {
			return nil, fmt.Errorf("registry: read snapshot: %w", err)
		}
		if err := im.add(r); err != nil {
			return nil, fmt.Errorf("registry: snapshot record %d: %w", im.count, err)
		}
		im.count++
	}
	if im.last != RecordTrailer {
		return nil, ErrTorn
	}
	return im.s, nil
}

type importer struct {
	s     *State
	last  RecordKind
	count int

	stores storeImport
}

func (im *importer) add(r Record) error {
	if r == nil {
		return errors.New("is empty")
	}
	kind := r.RecordKind()
	if (im.count == 0) != (kind == RecordHeader) || im.last == RecordTrailer || kind < im.last && kind != RecordTrailer {
		return fmt.Errorf("kind %d may not follow kind %d", kind, im.last)
	}
	im.last = kind
	s := im.s
	switch r := r.(type) {
	case *Header:
		s.header = *r
	case *SlaveRecord:
		return im.addSlave(r)
	case *GoneRecord:
		if r.Number == 0 || r.Number > s.header.NextSlave {
			return fmt.Errorf("gone slave %d: was never admitted", r.Number)
		}
		s.gone.Set(r.Number, struct{}{})
	case *FrameworkRecord:
		n, ok := FrameworkNumber(r.Framework.ID)
		if !ok || n > s.header.NextFramework {
			return fmt.Errorf("framework %.40q: was never admitted", r.Framework.ID)
		}
		s.frameworks.Set(n, r)
	case *RoleRecord:
		s.roles.Set(r.Role, r)
	case *KeyRecord:
		if r.Seq == 0 || r.Seq > s.header.Commands {
			return fmt.Errorf("key of command %d: only %d were applied", r.Seq, s.header.Commands)
		}
		s.rememberKey(r)
	case *StoreRecord:
		return im.addStore(r)
	case *StagedRecord:
		return im.addStaged(r)
	case *EntryRecord:
		return im.addEntry(r)
	case *Item:
		return im.addItem(r)
	case *Trailer:
		have := im.stores.counts
		have.Items = s.items.Len()
		have.Slaves, have.Gone, have.Frameworks, have.Roles, have.Keys = s.slaves.Len(), s.gone.Len(), s.frameworks.Len(), s.roles.Len(), s.history.Len()
		if have != *r {
			return fmt.Errorf("trailer: counts %+v, but %+v were read", *r, have)
		}
	default:
		return fmt.Errorf("kind %d is unknown", kind)
	}
	return nil
}

func (im *importer) addSlave(r *SlaveRecord) error {
	n, ok := SlaveNumber(r.Slave.ID)
	if !ok || n > im.s.header.NextSlave {
		return fmt.Errorf("slave %.40q: was never admitted", r.Slave.ID)
	}
	if r.State > SlaveGone {
		return fmt.Errorf("slave %s: state %d is unknown", r.Slave.ID, r.State)
	}
	im.s.slaves.Set(n, r)
	return nil
}
