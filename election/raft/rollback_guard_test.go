package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A master that was removed may come back with an empty directory.
func TestRollback_RemovedPeerIsForgotten(t *testing.T) {
	t.Parallel()
	g, err := openGuard(t.TempDir())
	require.NoError(t, err)
	nobody := func(string) bool { return false }
	require.NoError(t, g.checkPeer("m-1", "run 1", position{}, false))
	g.recordPeer("m-1", position{Term: 3, Index: 12})
	require.ErrorIs(t, g.checkPeer("m-1", "run 2", position{}, false), ErrRolledBack)

	g.forgetRemoved(13, func(id string) bool { return id == "m-1" })
	require.ErrorIs(t, g.checkPeer("m-1", "run 2", position{}, false), ErrRolledBack, "it is a member still")
	g.forgetRemoved(11, nobody) // an old configuration, applied once more: the master was seen after it
	require.ErrorIs(t, g.checkPeer("m-1", "run 2", position{}, false), ErrRolledBack)
	g.forgetRemoved(13, nobody)
	require.NoError(t, g.checkPeer("m-1", "run 2", position{}, false))
}

// A log also gets shorter when a new leader replaces entries that were never committed.
func TestRollback_TruncatedLogIsNoRollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		defer w.close()
		old, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		others := w.others(old)
		w.net.set(true, addrs(old), addrs(others...))
		for range 20 {
			term.Propose([]byte("never committed"), func(uint64, any, error) {})
		}
		synctest.Wait()
		old.crash()
		_, term = w.leader(others...)

		for _, entry := range []string{"first", "second"} {
			old = w.start(old.addr, old.dir, old.disk)
			_, err := propose(term, entry)
			require.NoError(t, err)
			time.Sleep(15 * time.Second)
			old.stop()
			require.Contains(t, old.state.text(), entry)
		}
	})
}
