package transport

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/wire"
)

// The test counts the allocations of the whole process, so it is not parallel. A pool may drop
// buffers at any time, so one undisturbed batch is enough.
func TestEnqueue_GrowsThroughPooledBuffers(t *testing.T) {
	w := wire.NewWriter()
	defer w.Close()
	update := &message.Envelope{Message: &message.Update{Encoded: strings.Repeat("x", 300)}}
	allocatedForBatch := func() uint64 {
		var c Conn
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for len(c.out) < softFrame {
			require.NoError(t, c.enqueue(w.Message, update))
		}
		runtime.ReadMemStats(&after)
		putBuffer(c.out)
		return after.TotalAlloc - before.TotalAlloc
	}
	for tries := 0; ; tries++ {
		allocated := allocatedForBatch()
		if allocated < softFrame/4 {
			return
		}
		require.Less(t, tries, 200, "a batch of %d bytes allocates %d", softFrame, allocated)
	}
}
