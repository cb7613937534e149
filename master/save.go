package master

import (
	"context"
	"fmt"
	"io"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/restore"
	"github.com/meros-project/meros/master/internal/snapshots"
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
	if err := ep.commit(ctx, &registry.Confirm{}); err != nil {
		return fmt.Errorf("master: save the registry: %w", err)
	}
	view, index := m.fsm.viewWithIndex()
	head := view.Header()
	about := election.Saved{Cluster: m.cfg.ClusterName, ClusterID: string(head.Cluster), Reign: head.Reign, Index: index, Taken: m.clock()().UTC().Round(0)}
	return election.WriteSaved(w, about, snapshots.Of(view))
}

// TakeUp reads a snapshot that Save wrote, to restore a cluster from it. The cluster keeps its
// identity. The reign (leader epoch) and the ID counters advance past any value that the old
// cluster could have reached. Slaves therefore accept the restored masters, and a slave that was
// admitted after the snapshot keeps its ID. A snapshot from a later version is refused.
//
// The cluster starts on hold, until [Master.Resume].
//
// The reign also exceeds that of every earlier restore, if this host's clock is later than theirs was.
func TakeUp(saved *election.SavedFile) (election.Snapshot, error) {
	return restore.TakeUp(saved, false)
}

// TakeUpPaused is TakeUp with the queue of Config.Batch paused, if the snapshot has one. The pause outlasts
// the cluster's hold, until meros batch resume.
func TakeUpPaused(saved *election.SavedFile) (election.Snapshot, error) {
	return restore.TakeUp(saved, true)
}
