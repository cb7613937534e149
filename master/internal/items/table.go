// Package items reads, changes and watches the registry's item table, in which a master's duties
// keep their replicated state.
package items

import (
	"context"
	"sync/atomic"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
)

// A Table is the item table as a duty sees it. It is safe for concurrent use.
type Table struct {
	*Feed
	// Change commits all changes or none; Current shows them when it returns nil. It refuses with
	// offer.ReasonNotLeader on a follower, ReasonConditionFailed if a version does not match, and
	// ReasonUnsupported until all masters are upgraded.
	Change func(ctx context.Context, changes ...registry.ItemChange) error
}

// MaxWrite bounds the Size of the changes in one commit. It leaves room in a log entry for their encoding.
const MaxWrite = election.MaxEntry - 32*registry.MaxItemChanges

// Size returns the bytes of a change that count towards MaxWrite.
func Size(c registry.ItemChange) int { return len(c.Kind) + len(c.Key) + len(c.Value) }

// ChangeInBatches commits any number of changes. After an error, the first ones may be committed.
func (t Table) ChangeInBatches(ctx context.Context, changes []registry.ItemChange) error {
	for len(changes) > 0 {
		n, size := 1, Size(changes[0])
		for n < min(len(changes), registry.MaxItemChanges) && size+Size(changes[n]) <= MaxWrite {
			size += Size(changes[n])
			n++
		}
		if err := t.Change(ctx, changes[:n]...); err != nil {
			return err
		}
		changes = changes[n:]
	}
	return nil
}

// A Feed hands each version of the table to readers, without a lock. Publish must be called first.
type Feed struct{ latest atomic.Pointer[version] }

type version struct {
	items    *registry.Items
	replaced chan struct{}
}

// Publish makes a table visible. One goroutine at a time may call it.
func (f *Feed) Publish(items *registry.Items) {
	old := f.latest.Load()
	if old != nil && old.items == items {
		return
	}
	f.latest.Store(&version{items: items, replaced: make(chan struct{})})
	if old != nil {
		close(old.replaced)
	}
}

// Current returns the table as this master has applied it. A follower's may lag, and it is empty
// until the log has been read.
func (f *Feed) Current() *registry.Items { return f.latest.Load().items }

// Watch is Current with a channel that is closed at the next change of any item.
func (f *Feed) Watch() (*registry.Items, <-chan struct{}) {
	v := f.latest.Load()
	return v.items, v.replaced
}
