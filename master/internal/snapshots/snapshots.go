// Package snapshots streams a whole registry, for the elector's log, saved files and backups.
package snapshots

import (
	"fmt"
	"io"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/master/internal/items"
)

// Read decodes a registry. It checks the header's feature level first, because later
// records may be of kinds that this program does not know.
func Read(r io.Reader, maxLevel uint32, values kvtable.Backing) (*registry.State, error) {
	return registry.ImportBacked(func(yield func(registry.Record, error) bool) {
		for record, err := range wire.ReadSnapshot(r) {
			if head, ok := record.(*registry.Header); ok && err == nil {
				err = CheckLevel(head.Level, maxLevel)
			}
			if !yield(record, err) {
				return
			}
		}
	}, values)
}

// CheckLevel returns an error if this program cannot read a log of that level.
func CheckLevel(level, maxLevel uint32) error {
	if level > maxLevel {
		return fmt.Errorf("the masters' log is at level %d, and this program can read up to level %d: use a later version", level, maxLevel)
	}
	return nil
}

// Of returns the snapshot of a view.
func Of(view *registry.View) election.Snapshot { return snapshot{view} }

type snapshot struct{ view *registry.View }

// WriteTo streams the view; it needs the memory of one record.
func (s snapshot) WriteTo(w io.Writer) (int64, error) {
	return wire.WriteSnapshot(w, s.view.Export())
}

// Release implements election.Snapshot.
func (snapshot) Release() {}

// HasAuthority reports whether the cluster uses the built-in CA, which raft.Seed records.
func (s snapshot) HasAuthority() bool {
	_, found := s.view.Items().Get(items.AuthorityKind, "")
	return found
}
