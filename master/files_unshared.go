package master

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// markerInterval is how often a follower looks for the marker of the file store.
const markerInterval = 15 * time.Second

// watchSharedFiles checks that this master would find the cluster's files if it led. The leader alone
// cannot tell a shared directory from its own disk.
func (m *Master) watchSharedFiles(ctx context.Context) {
	var since time.Time
	for m.cfg.Files != nil && retry.Sleep(ctx, markerInterval) {
		switch {
		case !m.lacksMarker(ctx):
			since = time.Time{}
			m.files.unshared.Store(nil)
		case since.IsZero(): // NFS may show a new file late
			since = time.Now()
		default:
			m.files.unshared.Store(new(since))
		}
	}
}

// lacksMarker is false on the leader, whose own probe lists files-unavailable.
func (m *Master) lacksMarker(ctx context.Context) bool {
	view := m.fsm.view()
	record, written := view.Items().Get(items.FilesKind, "")
	// Until this leader has found the marker, as during a move, no master need have it.
	found := written && fileserver.ReadRecord(record.Value).Reign() == view.Reign()
	return found && m.files.server() == nil && fileserver.LacksMarker(ctx, m.cfg.Files, string(view.ClusterID()))
}

func (m *Master) unsharedFileProblems() []offer.Problem {
	since := m.files.unshared.Load()
	if since == nil || m.files.server() != nil {
		return nil
	}
	return []offer.Problem{{Code: "files-unshared", Kind: "master", Since: *since,
		Message: "does not find the cluster's files in " + m.cfg.Files.String() + ", so jobs with files will wait if it leads",
		Advice:  "Give every master the same bucket with --files, or mount the same shared directory on each."}}
}
