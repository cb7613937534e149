package restore

import (
	"fmt"
	"io"
	"math"
	"os"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/batchhost"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/snapshotfile"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/master/internal/snapshots"
	"github.com/meros-project/meros/master/internal/stores"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// TakeUp implements master.TakeUp.
func TakeUp(saved *snapshotfile.File, paused bool) (election.Snapshot, error) {
	state, err := readSavedState(saved.State(), saved.ClusterID, saved.Reign, stores.ScratchValues(os.TempDir(), 0))
	if err != nil {
		return nil, fmt.Errorf("master: restore the registry: %w", err)
	}
	if paused {
		if err := pauseBatch(state, saved.Reign); err != nil {
			return nil, fmt.Errorf("master: pause the batch queue: %w", err)
		}
	}
	now := time.Now()
	hold := &registry.Hold{Since: now, Saved: saved.Taken}
	if former, held := state.Items().Hold(); held {
		hold.Copy = former.Copy // a copy never resumes by itself
	}
	if err := state.Restore(registry.Restoration{Reign: registry.RestoredReign(saved.Reign, now), Hold: hold}); err != nil {
		return nil, fmt.Errorf("master: restore the registry: %w", err)
	}
	return snapshots.Of(state.View()), nil
}

// readSavedState decodes the registry of a snapshot file or a backup, and compares it with the
// cluster ID and the epoch that its header states.
func readSavedState(r io.Reader, cluster string, reign uint64, values kvtable.Backing) (*registry.State, error) {
	state, err := snapshots.Read(r, registry.NewestLevel, values)
	if err != nil {
		return nil, err
	}
	if head := state.View().Header(); string(head.Cluster) != cluster || head.Reign != reign {
		return nil, fmt.Errorf("it is of cluster %q in reign %d, but its header says %q in reign %d", head.Cluster, head.Reign, cluster, reign)
	}
	return state, nil
}

// pauseBatch writes the pause into the launcher's store.
func pauseBatch(state *registry.State, reign uint64) error {
	key, value := batchhost.PausedEntry(reign)
	for r := range state.View().Frameworks() {
		f := r.Framework
		if f.Name != frameworknames.Batch || f.Principal != frameworknames.Batch {
			continue
		}
		if err := changeSavedStore(state, f.ID, []keyvalue.Change{{Key: key, Value: value}}); err != nil {
			return err
		}
	}
	return nil
}

// changeSavedStore writes to a framework's store in a state that no log holds yet, as a new instance
// of the framework and whatever room is left.
func changeSavedStore(state *registry.State, id offer.FrameworkID, changes []keyvalue.Change) error {
	instance := offer.UUID(duty.RandomKey())
	write := &registry.CommitStore{Framework: id, Instance: instance, Seq: 1, Last: true,
		Commits: [][]keyvalue.Change{changes}, Limit: math.MaxInt64, Total: math.MaxInt64}
	for _, result := range state.Apply(registry.Entry{Reign: state.View().Header().Reign, Commands: []registry.Command{
		{Key: duty.RandomKey(), Op: &registry.LeadFramework{ID: id, Instance: instance}},
		{Key: duty.RandomKey(), Op: write},
	}}) {
		if result.Err != nil {
			return result.Err
		}
	}
	return state.Err()
}
