package master

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// publishedItems is the item table, with a channel that is closed when a newer one replaces it.
type publishedItems struct {
	items    *registry.Items
	replaced chan struct{}
}

// publishItems makes the state's item table visible to readers. The caller holds f.mu.
func (f *fsm) publishItems() {
	old, items := f.items.Load(), f.state.Items()
	if old != nil && old.items == items {
		return
	}
	f.items.Store(&publishedItems{items: items, replaced: make(chan struct{})})
	if old != nil {
		close(old.replaced)
	}
}

// items returns the item table as this master has applied it, without taking a lock. A follower's
// table may lag. It is empty until the log has been read, so it does not show that an item is
// absent unless itemsLoaded reports true.
func (m *Master) items() *registry.Items { return m.fsm.items.Load().items }

// itemsLoaded reports whether this master has applied any of the cluster's log.
func (m *Master) itemsLoaded() bool { return m.fsm.level() > 0 }

// watchItems is items with a channel that is closed at the next change of any item.
func (m *Master) watchItems() (*registry.Items, <-chan struct{}) {
	p := m.fsm.items.Load()
	return p.items, p.replaced
}

// changeItems commits all changes or none; items shows them when it returns nil. It refuses with
// offer.ReasonNotLeader on a follower, ReasonConditionFailed if a version does not match, and
// ReasonUnsupported until all masters are upgraded.
func (m *Master) changeItems(ctx context.Context, changes ...registry.ItemChange) error {
	ep := m.current.Load()
	if ep == nil {
		return m.notLeading()
	}
	size := 0
	for _, c := range changes {
		size += len(c.Kind) + len(c.Key) + len(c.Value)
	}
	if size > maxItemWrite {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("a registry write of %d bytes (allowed: at most %d)", size, maxItemWrite))
	}
	// A new cluster's log begins at the oldest level, and its leader is about to raise it.
	if m.fsm.level() < m.needs(registry.OpChangeItems) {
		if level, _ := m.commonLevel(ctx); level > m.fsm.level() {
			if err := m.commit(ctx, ep, randomKey(), &registry.SetLevel{Level: level}); err != nil {
				return err
			}
		}
	}
	return m.commit(ctx, ep, randomKey(), &registry.ChangeItems{Changes: changes})
}

// maxItemWrite leaves room in a log entry for the encoding of the changes.
const maxItemWrite = election.MaxEntry - 32*registry.MaxItemChanges
