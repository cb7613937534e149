package connection_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_ContextFile(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		require.NoError(t, (&connection.ContextFile{Path: r.Path("config")}).Write())
		r.RequireFlushed("name of config") // the old content or the new
	})
}
