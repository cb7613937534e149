package master

import (
	"context"
	"fmt"
	"io"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
)

// After a restore or a loss of entries, the epoch and the ID counters advance by these amounts.
// They exceed what a cluster uses between two backups, but stay small because a core has a slot for
// each ID.
const (
	skippedReigns     = 1 << 20
	skippedSlaves     = 1 << 14
	skippedFrameworks = 1 << 18
)

// Save writes a snapshot of the registry to w, in the format that election.OpenSaved reads. It
// includes everything that was committed before the call. A master that does not lead, or loses
// leadership meanwhile, refuses with offer.ReasonNotLeader.
func (m *Master) Save(ctx context.Context, w io.Writer) error {
	ep := m.current.Load()
	if ep == nil {
		return fmt.Errorf("master: save the registry: %w", m.notLeading())
	}
	// Committing a no-op proves that this master still leads.
	if err := m.commit(ctx, ep, randomKey(), &registry.Confirm{}); err != nil {
		return fmt.Errorf("master: save the registry: %w", err)
	}
	view, index := m.fsm.viewWithIndex()
	head := view.Header()
	about := election.Saved{Cluster: m.cfg.ClusterName, ClusterID: string(head.Cluster), Reign: head.Reign, Index: index, Taken: m.clock()().UTC().Round(0)}
	return election.WriteSaved(w, about, snapshot{view})
}

// commit commits one command in epoch ep, bypassing the core.
func (m *Master) commit(ctx context.Context, ep *epoch, key registry.Key, op registry.Op) error {
	entry, err := ep.encode(registry.Entry{Reign: ep.term.Reign(), Commands: []registry.Command{{Key: key, Op: op}}})
	if err != nil {
		return err
	}
	type answer struct {
		results []registry.Result
		err     error
	}
	done := make(chan answer, 1)
	ep.term.Propose(entry, func(_ uint64, result any, err error) {
		results, _ := result.([]registry.Result)
		done <- answer{results, err}
	})
	select {
	case a := <-done:
		switch {
		case a.err != nil || len(a.results) != 1:
			return m.notLeading()
		case a.results[0].Err != nil:
			return a.results[0].Err
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the outcome is unknown: %w", ctx.Err())
	}
}

// TakeUp reads a snapshot that Save wrote, to restore a cluster from it. The cluster keeps its
// identity. The reign (leader epoch) and the ID counters advance past any value that the old
// cluster could have reached. Slaves therefore accept the restored masters, and a slave that was
// admitted after the snapshot keeps its ID. A snapshot from a later version is refused.
func TakeUp(saved *election.SavedFile) (election.Snapshot, error) {
	state, err := newFSM().readSnapshot(saved.State())
	if err != nil {
		return nil, fmt.Errorf("master: restore the registry: %w", err)
	}
	head := state.View().Header()
	if string(head.Cluster) != saved.ClusterID || head.Reign != saved.Reign {
		return nil, fmt.Errorf("master: restore the registry: it is of cluster %q in reign %d, but its header says %q in reign %d",
			head.Cluster, head.Reign, saved.ClusterID, saved.Reign)
	}
	state.Skip(skippedReigns, skippedSlaves, skippedFrameworks)
	return snapshot{state.View()}, nil
}
