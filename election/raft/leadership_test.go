package raft

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The leader has moved to another member's address, so each opening fails at once.
func TestOpening_PausesAfterAFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		old, _ := w.leader(w.nodes...)
		require.NoError(t, old.raft.AddNonvoter("other", "taken:1", 0, 0).Error())
		old.stop()

		var openings atomic.Int64
		w.onOpening = func() {
			openings.Add(1)
			time.Sleep(time.Millisecond) // a loop that never waits would stop virtual time
		}
		moved := w.start("taken:1", old.dir, old.disk, func(c *Config) { c.MovedFrom = []string{old.addr} })
		defer moved.stop()
		require.Eventually(t, func() bool { return openings.Load() > 0 }, time.Minute, time.Millisecond)
		time.Sleep(20 * openingPause)
		require.InDelta(t, 20, openings.Load(), 2)

		require.NoError(t, moved.raft.RemoveServer("other", 0, 0).Error())
		w.leader(moved)
	})
}
