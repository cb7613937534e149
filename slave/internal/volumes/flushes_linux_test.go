package volumes

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

// tracedTrashTest has its work directory in the recorder's.
func tracedTrashTest(t *testing.T, r *disktest.Recorder) *trashTest {
	x := newTrashTest(t)
	x.env.WorkDir = func() string { return r.Dir }
	x.dir = x.create(x.volume, "live")
	require.NoError(t, os.Mkdir(r.Path("meta"), 0o700))
	r.Reset()
	return x
}

func TestFlushes_Restore(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		x := tracedTrashTest(t, r)
		require.Equal(t, http.StatusOK, x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=v", archiveOf(t, "new")).Code)

		// The entry that receives the old content is on disk before the exchange.
		r.RequireOrder("write volumes/incoming/*/f", "syncfs *",
			"rename * volumes/trash/*/entry.json", "flush volumes/trash/*", "flush volumes/trash", "flush volumes",
			"exchange * volumes/roles/db/v", "flush volumes/roles/db", "flush volumes/roles", "flush volumes",
			"rename * volumes/trash/*/entry.json")
		r.RequireFlushed("name of volumes/deleted*")
	})
}

func TestFlushes_TrashRecord(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		tracedTrashTest(t, r).destroy("db", "old")
		r.RequireOrder("write volumes/trash/*/entry.json", "flush volumes/trash/*/entry.json")
	})
}

func TestFlushes_Marker(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		x := tracedTrashTest(t, r)
		require.NoError(t, x.Attach(x.dir))

		r.RequireOrder("flush volumes/roles/db", "flush volumes/roles", "flush volumes", "flush .",
			"flush meta/volumes/db/v", "flush meta/volumes/db", "flush meta/volumes", "flush meta")
		r.RequireFlushed()
	})
}
