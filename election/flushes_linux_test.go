package election

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_StandaloneStore(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		require.NoError(t, createLog(r.Dir))
		folder, err := OpenFolder(r.Dir, Identity{Elector: "standalone"})
		require.NoError(t, err)
		defer folder.Close()
		r.RequireFlushed("content of " + datadir.LockFile)

		db, err := openLog(r.Dir, boltfile.Open)
		require.NoError(t, err)
		defer db.Close()
		s := &boltStore{folder: folder, db: db}
		r.Reset()
		require.NoError(t, s.append(1, [][]byte{[]byte("entry")}))
		r.RequireFlushed()

		r.Reset()
		require.NoError(t, s.snapshot(1, ledgerSnapshot{text: "state"}, nil))
		r.RequireFlushed()
	})
}
