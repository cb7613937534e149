package snapshotfile

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_Keep(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		data, _ := saved(t, "state")
		_, err := Keep(r.Path("saved"), bytes.NewReader(data))
		require.NoError(t, err)
		r.RequireFlushed()
	})
}
