package work

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_SavedVolume(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		require.NoError(t, writeWhole(r.Path("volume.tar"), func(w io.Writer) error {
			_, err := io.WriteString(w, "archive")
			return err
		}))
		r.RequireFlushed()
	})
}
