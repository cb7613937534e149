package master

import (
	"context"
	"fmt"
	"io"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/master/internal/restore"
	"github.com/meros-project/meros/master/internal/snapshots"
)

// Save writes a snapshot of the registry to w, which [TakeUp] reads. It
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
	return snapshotfile.Write(w, about, snapshots.Of(view))
}

// TakeUp reads a file that Save wrote. To restore the cluster, seed an elector with the state, at
// the header's index, and then release the state.
//
// The cluster keeps its identity. The reign (leader epoch) and the ID counters advance past any
// value that the old cluster could have reached. Slaves therefore accept the restored masters, and
// a slave that was admitted after the snapshot keeps its ID. A snapshot from a later version is
// refused.
//
// The cluster starts on hold, until [Master.Resume]. With pauseBatch, the queue of Config.Batch
// stays paused after that, until meros batch resume.
//
// The reign also exceeds that of every earlier restore, if this host's clock is later than theirs was.
func TakeUp(path string, pauseBatch bool) (header election.Saved, state election.Snapshot, err error) {
	file, err := snapshotfile.Open(path)
	if err != nil {
		return header, nil, err
	}
	defer file.Close()

	if state, err = restore.TakeUp(file, pauseBatch); err != nil {
		return header, nil, fmt.Errorf("%s: %w", path, err)
	}
	return file.Saved, state, nil
}
