package raft

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

// withLeader runs f in a bubble, on n masters whose logs agree. All times in it are simulated.
func withLeader(t *testing.T, n int, f func(t *testing.T, w *testCluster, leader *master, term election.Term)) {
	t.Run(fmt.Sprint(n), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, n)
			leader, term := w.leader(w.nodes...)
			time.Sleep(2 * time.Second)
			f(t, w, leader, term)
			w.close()
		})
	})
}

// reject closes the connections between m and each peer, and refuses new ones.
func (m *master) reject(peers ...*master) {
	for _, p := range peers {
		m.w.net.rejected.Store([2]string{m.addr, p.addr}, true)
		m.w.net.rejected.Store([2]string{p.addr, m.addr}, true)
	}
	for conn := range m.w.net.dialed.Range {
		c := conn.(*memConn)
		if _, ok := m.w.net.rejected.Load([2]string{c.from, c.to}); ok {
			_ = c.Close()
		}
	}
}

func (w *testCluster) leaderWithin(d time.Duration, nodes ...*master) *master {
	w.t.Helper()
	began := time.Now()
	m, term := w.leader(nodes...)
	mustCommit(w.t, term)
	require.Less(w.t, time.Since(began), d)
	return m
}

func mustCommit(t *testing.T, term election.Term) {
	t.Helper()
	_, err := propose(term, "entry")
	require.NoError(t, err)
}

func TestElection_StartsWithoutTimeout(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, n)
			w.leaderWithin(50*time.Millisecond, w.nodes...)
			w.close()
		})
	}
}

func TestElection_Crash(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 5} {
		withLeader(t, n, func(t *testing.T, w *testCluster, old *master, _ election.Term) {
			term := old.raft.CurrentTerm()
			old.reject(w.others(old)...)
			next := w.leaderWithin(50*time.Millisecond, w.others(old)...)
			require.Equal(t, term+1, next.raft.CurrentTerm())
		})
	}
}

// The follower with the longer log wins in the first round, whatever the order of the IDs.
func TestElection_UnequalLogs(t *testing.T) {
	t.Parallel()
	for i := range 4 {
		withLeader(t, 3, func(t *testing.T, w *testCluster, old *master, term election.Term) {
			followers := w.others(old)
			w.net.set(true, addrs(old), addrs(followers[i%2]))
			mustCommit(t, term)
			if i < 2 {
				old.reject(followers...)
				w.leaderWithin(50*time.Millisecond, followers...)
			} else {
				w.net.set(true, addrs(old), addrs(followers...))
				w.leaderWithin(2*time.Second, followers...)
			}
		})
	}
}

func TestElection_RejectedMinorityDeposesNobody(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 5} {
		for first := range n/2 + 1 {
			withLeader(t, n, func(t *testing.T, w *testCluster, leader *master, term election.Term) {
				leader.reject(w.others(leader)[first:][:n/2]...)
				time.Sleep(5 * time.Second)
				mustCommit(t, term)
			})
		}
	}
}

func TestElection_PauseIsNoCrash(t *testing.T) {
	t.Parallel()
	withLeader(t, 3, func(t *testing.T, w *testCluster, _ *master, term election.Term) {
		for range 20 {
			end := time.Now().Add(time.Second)
			w.net.tamper(func(b []byte) []byte { time.Sleep(time.Until(end)); return b })
			time.Sleep(1400 * time.Millisecond)
		}
		mustCommit(t, term)
	})
}

func TestDisk_AllStall(t *testing.T) {
	t.Parallel()
	for _, stall := range []time.Duration{13 * time.Second, 3 * time.Minute} {
		withLeader(t, 3, func(t *testing.T, w *testCluster, leader *master, term election.Term) {
			for _, m := range w.nodes {
				m.disk.slowDown(2 * time.Millisecond)
				time.AfterFunc(stall, m.disk.hang())
			}
			term.Propose([]byte("stuck"), func(uint64, any, error) {})
			time.Sleep(stall - time.Millisecond)
			for _, m := range w.nodes {
				require.Equal(t, "master-disk-stalled", m.Problems()[0].Code)
			}
			w.leaderWithin(5*time.Second, w.nodes...)
			time.Sleep(62 * time.Second)
			require.Empty(t, leader.Problems())
		})
	}
}

func TestDisk_SoleMaster(t *testing.T) {
	t.Parallel()
	withLeader(t, 1, func(t *testing.T, _ *testCluster, m *master, term election.Term) {
		time.AfterFunc(time.Minute, m.disk.hang())
		mustCommit(t, term)
		mustCommit(t, term) // the reign has outlasted the stall

		release := m.disk.hang()
		term.Propose([]byte("stuck"), func(uint64, any, error) {})
		time.Sleep(6 * time.Second)
		began := time.Now()
		m.cancel()
		require.ErrorIs(t, <-m.ended, election.ErrDiskStalled)
		require.Zero(t, time.Since(began))
		release()
		synctest.Wait()
		m.ended <- nil
	})
}

// The library never answers what it has queued when it stops. It picks at random between its queue and
// the stop, hence the rounds. The bubble fails if a goroutine goes on waiting.
func TestDisk_AStopDuringAStallLeavesNoGoroutine(t *testing.T) {
	t.Parallel()
	for range 10 {
		withLeader(t, 1, func(t *testing.T, _ *testCluster, m *master, term election.Term) {
			release := m.disk.hang()
			results := make(chan error, 6)
			for range cap(results) {
				term.Propose([]byte("stuck"), func(_ uint64, _ any, err error) { results <- err })
				time.Sleep(time.Second)
			}

			m.cancel()
			require.ErrorIs(t, <-m.ended, election.ErrDiskStalled)
			release()
			synctest.Wait()
			m.ended <- nil

			require.Len(t, results, cap(results))
			require.ErrorIs(t, <-results, election.ErrUnknown)
		})
	}
}

func TestDisk_StalledFollowerGetsNoHandover(t *testing.T) {
	t.Parallel()
	for i := range 2 {
		withLeader(t, 3, func(t *testing.T, w *testCluster, old *master, term election.Term) {
			followers := w.others(old)
			time.AfterFunc(6*time.Second, followers[i].disk.hang())
			mustCommit(t, term)
			time.Sleep(10 * time.Second)
			require.NoError(t, term.Resign(t.Context()))
			require.Equal(t, followers[1-i].addr, w.leaderWithin(time.Second, followers...).addr)
		})
	}
}

func TestConfig_TimeoutDefaults(t *testing.T) {
	const ms = time.Millisecond
	for set, want := range map[[3]time.Duration][3]time.Duration{
		{}:                {1500 * ms, 1500 * ms, 1500 * ms},
		{100 * ms, 0, 0}:  {100 * ms, 100 * ms, 100 * ms},
		{0, 700 * ms, 0}:  {700 * ms, 700 * ms, 700 * ms},
		{0, 5000 * ms, 0}: {1500 * ms, 5000 * ms, 1500 * ms},
		{0, 0, 200 * ms}:  {500 * ms, 500 * ms, 200 * ms},
	} {
		c := Config{HeartbeatTimeout: set[0], ElectionTimeout: set[1], LeaseTimeout: set[2]}.withDefaults()
		require.Equal(t, want, [3]time.Duration{c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout})
	}
	require.Less(t, new(Elector).electionTimeout(9*time.Minute), 20*time.Second)
}
