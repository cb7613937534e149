//go:build integration

package slave

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/disktest"
)

func TestFlushes_RunningTimeAndDiskProbe(t *testing.T) {
	disktest.Trace(t, func(r *disktest.Recorder) {
		var running runningTime
		running.open(r.Path("running-time"), time.Now)
		running.now = func() time.Time { return time.Now().Add(time.Hour) }
		require.NoError(t, running.saveIfDue())
		r.RequireFlushed()

		require.NoError(t, flushByte(r.Path("probe")))
		r.RequireOrder("write probe", "flush probe")
	})
}
