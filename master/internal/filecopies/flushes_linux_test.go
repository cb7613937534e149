package filecopies

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_Write(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		k := New(Env{Dir: r.Path("files"), Cluster: func() string { return "c" }, Items: func() *registry.Items { return nil }, Space: osfile.Space})
		write := func(size int64) {
			c, err := copyfile.New(1, 1, "key", size)
			require.NoError(t, err)
			require.NoError(t, k.write(t.Context(), c, bytes.NewReader(make([]byte, size))))
		}
		write(1)
		r.RequireFlushed()

		// A large copy is also flushed on the way, so that the last flush is short.
		r.Reset()
		write(flushEvery + 4<<20)
		r.RequireOrder("flush files/copies/c/.partial-*", "flush files/copies/c/.partial-*", "rename * files/copies/c/0*")
		r.RequireFlushed()
	})
}
