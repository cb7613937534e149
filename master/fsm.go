package master

import (
	"cmp"
	"fmt"
	"io"
	"sync"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/snapshots"
)

// An fsm is the registry as the elector's state machine. One goroutine at a time applies entries,
// while others read views.
type fsm struct {
	mu       sync.Mutex
	state    *registry.State
	applied  uint64          // index of the last entry that was applied here
	maxLevel uint32          // the highest feature level that this program reads
	values   kvtable.Backing // nil keeps all in memory
	items    items.Feed
}

func newFSM(values kvtable.Backing) *fsm {
	f := &fsm{state: registry.NewBacked(values), values: values, maxLevel: registry.NewestLevel}
	f.items.Publish(f.state.Items())
	return f
}

func (f *fsm) view() *registry.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.View()
}

func (f *fsm) storeUse() registry.StoreUse {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.StoreUse()
}

// level returns the log's feature level; see registry.SetLevel.
func (f *fsm) level() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Level()
}

// viewWithIndex returns the registry and the index of the last entry applied to it.
func (f *fsm) viewWithIndex() (view *registry.View, index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.View(), f.applied
}

// Apply implements election.StateMachine. It returns the new epoch for an entry that opens one, and
// []registry.Result for any other.
func (f *fsm) Apply(index uint64, entry []byte) (any, error) {
	e, err := wire.DecodeEntry(entry)
	if err != nil {
		return nil, fmt.Errorf("registry entry %d: %w", index, err)
	}
	f.mu.Lock()
	results := f.state.Apply(e)
	f.applied = index
	f.items.Publish(f.state.Items())
	level, unread := f.state.Level(), f.state.Err()
	f.mu.Unlock()
	if err := cmp.Or(unread, snapshots.CheckLevel(level, f.maxLevel)); err != nil {
		return nil, fmt.Errorf("registry entry %d: %w", index, err)
	}
	if len(e.Commands) > 0 {
		if _, opens := e.Commands[0].Op.(*registry.Open); opens {
			var reign uint64 // as the last command left it
			for _, r := range results {
				if r.Err != nil {
					return nil, fmt.Errorf("registry entry %d: %w", index, r.Err)
				}
				reign = max(reign, r.Reign)
			}
			return reign, nil
		}
	}
	return results, nil
}

// Snapshot implements election.StateMachine.
func (f *fsm) Snapshot() (election.Snapshot, error) { return snapshots.Of(f.view()), nil }

// Restore implements election.StateMachine.
func (f *fsm) Restore(r io.Reader) error {
	state, err := snapshots.Read(r, f.maxLevel, f.values)
	if err != nil {
		return err
	}
	f.mu.Lock()
	replaced := f.state
	f.state = state
	f.items.Publish(f.state.Items())
	f.mu.Unlock()
	replaced.Release()
	return nil
}
