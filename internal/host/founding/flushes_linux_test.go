package founding

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_RestoreDir(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		d := restoreDir(r.Dir)
		require.NoError(t, d.begin())
		r.RequireFlushed()

		require.NoError(t, os.WriteFile(d.path(restoringDir, raftLogFile), nil, 0o600))
		require.NoError(t, os.Mkdir(d.path(restoringDir, raftSnapshotsDir), 0o700))
		r.Reset()
		require.NoError(t, d.commit())
		r.RequireOrder("rename restoring restored", "flush .",
			"rename restored/snapshots snapshots", "flush .",
			"rename restored/raft.db raft.db", "flush .")
	})
}
