package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

// A joining master replays configurations from before the leader changed its address.
func TestLeaderAddress_WhileJoining(t *testing.T) {
	t.Parallel()
	withLeader(t, 1, func(t *testing.T, w *testCluster, old *master, term election.Term) {
		for range 100 {
			mustCommit(t, term)
		}
		old.stop()
		leader := w.start("elsewhere:1", old.dir, old.disk)
		w.leader(leader)
		slow := newMemDisk()
		slow.latency = 20 * time.Millisecond
		joiner := w.start("joiner:1", t.TempDir(), slow, joins)
		w.nodes = []*master{leader, joiner}

		peer := joiner.self()
		added := make(chan error, 1)
		go func() { added <- leader.Add(t.Context(), peer) }()
		named := map[string]bool{}
		for len(added) == 0 {
			time.Sleep(slow.latency / 2)
			joiner.signalChange() // the library's notification may arrive at any point
			synctest.Wait()
			if p, known := joiner.Leader(); known {
				named[p.Address] = true
			}
		}
		require.NoError(t, <-added)
		require.Equal(t, map[string]bool{leader.addr: true}, named)
	})
}

// A member was down while the present leader changed its address.
func TestLeaderAddress_AfterAnAbsence(t *testing.T) {
	t.Parallel()
	withLeader(t, 5, func(t *testing.T, w *testCluster, old *master, _ election.Term) {
		others := w.others(old)
		absent, moved := others[0], others[1]
		absent.stop()
		moved.stop()
		moved = w.start("elsewhere:1", moved.dir, moved.disk)
		require.NoError(t, old.Add(t.Context(), moved.self()))
		require.NoError(t, old.Transfer(t.Context(), moved.nodeID))
		w.leader(moved)

		absent.disk.latency = 20 * time.Millisecond
		absent = w.start(absent.addr, absent.dir, absent.disk)
		w.nodes = []*master{old, absent, moved, others[2], others[3]}
		time.Sleep(30 * time.Second)
		named, _ := absent.Leader()
		require.Equal(t, moved.self(), named)
	})
}
