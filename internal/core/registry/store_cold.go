package registry

import (
	"cmp"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
)

const (
	// excerptPage is about the size of one answer of View.Excerpts. More would delay heartbeats on
	// a slow link.
	excerptPage = 1 << 20
	// maxExcerpt is the longest excerpt that fits a message.
	maxExcerpt = 3 << 20
)

// NewBacked is New for a state whose stores keep large values in a backing, which may be nil. Where
// a value is kept is local to each master, and changes no result.
func NewBacked(b kvtable.Backing) *State {
	s := New()
	s.backing = b
	return s
}

// Err returns why a cold value could not be read back. The results of that Apply and the state are
// then not those of the log, and must not be used.
func (s *State) Err() error { return s.failure }

func (s *State) fail(err error) { s.failure = cmp.Or(s.failure, err) }

// Release gives up the values of a state that has been replaced. Its views stay readable.
func (s *State) Release() {
	for _, st := range s.stores.Values() {
		st.table.Release()
	}
}

// StoreUse sums up the frameworks' stores.
type StoreUse struct {
	Entries        int
	Bytes, Largest int64
}

// StoreUse returns the sizes of the stores, more cheaply than a View.
func (s *State) StoreUse() StoreUse {
	use := StoreUse{Bytes: s.storeBytes}
	s.stores.Scan(func(_ uint64, st *store) bool {
		use.Entries += st.table.Len()
		use.Largest = max(use.Largest, st.bytes())
		return true
	})
	return use
}

// Unreadable ends an export that cannot be completed. It has no encoding.
type Unreadable struct{ Err error }

// RecordKind implements Record.
func (*Unreadable) RecordKind() RecordKind { return 0 }

// Excerpts reads from a framework's store without the log. Only the leading instance writes, so once
// that has read through the log, each later view of the leader has all that the instance knows of.
// The error is that of a cold value.
func (v *View) Excerpts(id offer.FrameworkID, instance offer.UUID, q kvtable.Query) (out kvtable.Excerpts, refused offer.Reason, err error) {
	if v.failure != nil {
		return out, offer.ReasonNone, v.failure
	}
	if r, found := v.Framework(id); !found || r.Instance != instance {
		return out, offer.ReasonFrameworkConflict, nil
	}
	if len(q.Places) > kvtable.MaxChanges {
		return out, offer.ReasonInvalidField, nil
	}
	for _, p := range q.Places {
		if len(p.Key) > kvtable.MaxKey {
			return out, offer.ReasonInvalidField, nil
		}
	}
	table := new(kvtable.Table)
	n, _ := FrameworkNumber(id)
	if st, found := v.stores.Get(n); found {
		table = &st.table
	}
	out, err = table.Excerpts(q, excerptPage)
	if len(out.List) > 0 && len(out.List[0].Head) > maxExcerpt {
		return kvtable.Excerpts{}, offer.ReasonTooLarge, nil
	}
	return out, offer.ReasonNone, err
}
