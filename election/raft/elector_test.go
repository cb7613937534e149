package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/datadir"
)

// Three masters elect one and agree.
func TestElection_ThreeMasters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		m, term := w.leader(w.nodes...)
		require.EqualValues(t, 1, term.Reign())
		var wg sync.WaitGroup
		var want []string
		var indexes []uint64
		for i := range 1000 {
			wg.Add(1)
			want = append(want, fmt.Sprint(i))
			term.Propose(fmt.Append(nil, i), func(index uint64, result any, err error) {
				if err == nil && result == i+1 {
					indexes = append(indexes, index)
				}
				wg.Done()
			})
		}
		wg.Wait()
		require.Len(t, indexes, 1000)
		require.IsIncreasing(t, indexes)
		w.settle(strings.Join(want, "\n"), w.nodes...)
		for _, n := range w.nodes {
			leader, ok := n.Leader()
			require.True(t, ok)
			require.Equal(t, election.Peer{ID: datadir.DeriveID(m.addr), Address: m.addr}, leader)
		}
		_, err := propose(term, strings.Repeat("x", election.MaxEntry+1))
		require.ErrorIs(t, err, election.ErrTooLarge)
		_, err = propose(term, strings.Repeat("x", election.MaxEntry))
		require.NoError(t, err)
		w.close()
		<-term.Done()
		_, err = propose(term, "late")
		require.ErrorIs(t, err, election.ErrDeposed)
	})
}

// One master is a cluster by default.
func TestElection_SingleMaster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for reign := range 3 {
		synctest.Test(t, func(t *testing.T) {
			w := &testCluster{t: t, net: newMemNet()}
			m := w.start("m0:1", dir, nil) // on bbolt
			_, term := w.leader(m)
			require.EqualValues(t, reign+1, term.Reign())
			_, err := propose(term, fmt.Sprint("e", reign))
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(m.state.text(), "e0"))
			require.Len(t, m.state.entries, reign+1)
			m.stop()
		})
	}
}

// A leader that is cut off loses its reign by its lease, the others elect another, and what it could not commit is reported unknown.
func TestElection_PartitionedLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		_, err := propose(term, "kept")
		require.NoError(t, err)
		w.settle("kept", w.nodes...)
		rest := w.others(old)
		w.net.set(true, addrs(old), addrs(rest...))
		w.net.set(true, addrs(rest...), addrs(old))
		began := time.Now()
		lost := make(chan error, 1)
		go func() {
			_, err := propose(term, "lost")
			lost <- err
		}()
		<-term.Done()
		require.Less(t, time.Since(began), old.cfg.LeaseTimeout+time.Second)
		require.ErrorIs(t, <-lost, election.ErrUnknown)
		_, err = propose(term, "refused")
		require.ErrorIs(t, err, election.ErrDeposed)

		m, next := w.leader(rest...)
		require.Less(t, time.Since(began), 3*time.Second)
		require.Greater(t, next.Reign(), term.Reign())
		_, err = propose(next, "after")
		require.NoError(t, err)
		w.settle("kept\nafter", rest...)
		require.Equal(t, "kept", old.state.text())

		w.net.set(false, addrs(old), addrs(rest...))
		w.net.set(false, addrs(rest...), addrs(old))
		w.settle("kept\nafter", w.nodes...)
		for leader, _ := old.Leader(); leader.Address != m.addr; leader, _ = old.Leader() {
			<-old.LeaderChanged()
		}
		w.close()
	})
}

// A leader that sends but does not hear (N6) steps down within its lease and a second.
func TestElection_OneWayPartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		w.net.set(true, addrs(w.others(old)...), addrs(old))
		began := time.Now()
		<-term.Done()
		require.LessOrEqual(t, time.Since(began), old.cfg.LeaseTimeout+time.Second)
		_, next := w.leader(w.others(old)...)
		require.Greater(t, next.Reign(), term.Reign())
		w.net.set(false, addrs(w.others(old)...), addrs(old))
		w.close()
	})
}

// Pre-vote works through all that is wrapped around the library: a master that is cut off does not raise its term, and disturbs nobody
// when it is back.
func TestElection_PartitionedFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		w.settle("", w.nodes...)
		lonely := w.others(leader)[0]
		time.Sleep(time.Second) // all have heard of the leader's term
		before := lonely.raft.CurrentTerm()
		w.net.set(true, addrs(lonely), addrs(w.others(lonely)...))
		w.net.set(true, addrs(w.others(lonely)...), addrs(lonely))
		time.Sleep(2 * time.Minute)
		require.Equal(t, before, lonely.raft.CurrentTerm())
		require.Contains(t, lonely.log.String(), "pre-vote")
		w.net.set(false, addrs(lonely), addrs(w.others(lonely)...))
		w.net.set(false, addrs(w.others(lonely)...), addrs(lonely))
		time.Sleep(time.Minute)
		_, err := propose(term, "same reign")
		require.NoError(t, err)
		w.settle("same reign", w.nodes...)
		w.close()
	})
}

// A graceful stop hands leadership over.
func TestShutdown_TransfersLeadership(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		began := time.Now()
		old.stop()
		_, next := w.leader(w.others(old)...)
		require.Less(t, time.Since(began), 400*time.Millisecond) // no timeout was waited for
		require.Equal(t, term.Reign()+1, next.Reign())
		old.ended <- nil
		w.close()
	})
}

func TestTerm_ResignAndTransfer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		require.NoError(t, term.Resign(context.Background()))
		<-term.Done()
		m, next := w.leader(w.others(old)...)
		require.ErrorIs(t, old.Transfer(context.Background(), m.nodeID), election.ErrDeposed)
		require.ErrorContains(t, m.Transfer(context.Background(), "m-none"), "not in the configuration")
		began := time.Now()
		require.NoError(t, m.Transfer(context.Background(), old.nodeID))
		<-next.Done()
		again, third := w.leader(w.nodes...)
		require.Less(t, time.Since(began), 400*time.Millisecond) // it has resigned just now, and leads again all the same
		require.Equal(t, old, again)
		require.Greater(t, third.Reign(), next.Reign())
		w.close()
	})
}

// Resigning alone opens another reign.
func TestTerm_ResignAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		_, term := w.leader(w.nodes...)
		require.NoError(t, term.Resign(context.Background()))
		_, err := propose(term, "late")
		require.ErrorIs(t, err, election.ErrDeposed)
		_, next := w.leader(w.nodes...)
		require.Equal(t, term.Reign()+1, next.Reign())
		w.close()
	})
}

func TestALeaderWhoseDiskHangsIsReplacedAndStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		release := old.disk.hang()
		began := time.Now()
		stuck := make(chan error, 1)
		go func() {
			_, err := propose(term, "stuck")
			stuck <- err
		}()
		<-term.Done() // before the library knows
		_, next := w.leader(w.others(old)...)
		require.Less(t, time.Since(began), 10*time.Second) // L8
		_, err := propose(next, "on")
		require.NoError(t, err)
		require.ErrorIs(t, <-old.ended, election.ErrDiskStalled)
		require.InDelta(t, 600, time.Since(began).Seconds(), 1)
		require.ErrorIs(t, <-stuck, election.ErrUnknown)
		_, open := <-old.Terms()
		require.False(t, open)
		release()
		synctest.Wait() // the goroutines that were left behind end, and write no file any more
		old.ended <- nil
		w.close()
	})
}

// A disk that hangs for a while costs the reign only.
func TestDisk_BriefStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		release := old.disk.hang()
		term.Propose([]byte("slow"), func(uint64, any, error) {})
		_, next := w.leader(w.others(old)...)
		_, err := propose(next, "on")
		require.NoError(t, err)
		time.Sleep(time.Second)
		release()
		w.settle("on", w.nodes...)
		w.close()
	})
}

// A follower whose disk hangs for a while catches up (hashicorp/raft 612).
func TestDisk_FollowerStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		release := w.others(leader)[0].disk.hang()
		for i := range 50 {
			_, err := propose(term, fmt.Sprint(i))
			require.NoError(t, err)
			time.Sleep(100 * time.Millisecond)
		}
		release()
		w.settle("48\n49", w.nodes...)
		w.close()
	})
}

// The disk is not trusted again after a failure, the host program goes on, and so does the cluster.
func TestDisk_Failure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		w.awaitVoters(term)
		broken := errors.New("input/output error")
		old.disk.breaks(broken)
		_, err := propose(term, "unknown")
		require.ErrorIs(t, err, election.ErrUnknown)
		old.disk.breaks(nil) // the next fsync would succeed
		require.ErrorIs(t, <-old.ended, broken)
		_, next := w.leader(w.others(old)...)
		_, err = propose(next, "on")
		require.NoError(t, err)
		old.ended <- nil
		w.close()
	})
}

// An entry of an unknown kind stops each master that applies it.
func TestFSM_ApplyError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		_, term := w.leader(w.nodes...)
		_, err := propose(term, "poison")
		require.ErrorIs(t, err, election.ErrUnknown)
		require.ErrorContains(t, <-w.nodes[0].ended, "apply entry 4: unknown kind")
	})
}

// A master that joins takes a snapshot and the log after it; its state equals that of one that applied every entry (L6), also after a
// restart.
func TestSnapshot_EqualsWholeLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		few := func(c *Config) { c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = 50, 10, time.Second }
		w := newTestCluster(t, 3, few)
		leader, term := w.leader(w.nodes...)
		late := w.others(leader)[0]
		late.stop()
		for i := range 300 {
			_, err := propose(term, fmt.Sprint(i))
			require.NoError(t, err)
		}
		time.Sleep(5 * time.Second)
		require.NoError(t, leader.TakeSnapshot(context.Background()))
		for i := range 20 {
			_, err := propose(term, fmt.Sprint("after", i))
			require.NoError(t, err)
		}
		first, err := leader.disk.FirstIndex()
		require.NoError(t, err)
		require.Greater(t, first, uint64(200)) // the log before the snapshot is gone
		again := w.start(late.addr, late.dir, late.disk, few)
		w.settle("after18\nafter19", leader, again)
		require.NoError(t, again.TakeSnapshot(context.Background()))
		again.stop()
		third := w.start(late.addr, late.dir, late.disk, few)
		w.settle("after18\nafter19", leader, third)
		require.EqualValues(t, 1, third.state.reign)
		late.ended <- nil
		third.stop()
		w.close()
	})
}

// Large entries do not make a log of a gigabyte: snapshots go by their size, too, and so does what is kept behind them.
func TestCompaction_LargeEntries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size, most = 4 << 10, 128 << 10
		w := newTestCluster(t, 3, func(c *Config) { c.LogBytes, c.SnapshotInterval = most, 24*time.Hour })
		leader, term := w.leader(w.nodes...)
		longest := uint64(0)
		for i := range 500 {
			_, err := propose(term, fmt.Sprintf("%0*d", size, i))
			require.NoError(t, err)
			synctest.Wait()
			first, err := leader.disk.FirstIndex()
			require.NoError(t, err)
			last, err := leader.disk.LastIndex()
			require.NoError(t, err)
			longest = max(longest, last-first)
		}
		// The state is all entries here: a snapshot is taken when so many bytes are new as the last one had.
		require.Less(t, longest, uint64(400))
		for _, n := range w.nodes {
			require.NoError(t, n.TakeSnapshot(context.Background()))
			synctest.Wait()
			first, err := n.disk.FirstIndex()
			require.NoError(t, err)
			last, err := n.disk.LastIndex()
			require.NoError(t, err)
			require.LessOrEqual(t, last-first, uint64(most/size), "behind a snapshot")
		}
		w.close()
	})
}

func TestCompaction_LogSizes(t *testing.T) {
	t.Parallel()
	w := newLogSizes(100, 8)
	for i := range uint64(20) {
		require.Equal(t, i >= 9, w.add(i+1, 10), "entry %d", i+1) // the hundredth byte
	}
	require.EqualValues(t, 8, w.trailingEntries(20), "never more than were asked for")
	w.add(21, 70)
	require.EqualValues(t, 4, w.trailingEntries(21), "70 and three times 10")
	w.add(22, 101)
	require.Zero(t, w.trailingEntries(22))
	w.snapshotBytes.Store(1000)
	require.False(t, w.add(23, 1), "the last snapshot was larger than all that")
	fresh := newLogSizes(100, 8)
	fresh.add(501, 10)
	require.EqualValues(t, 8, fresh.trailingEntries(501), "of those before it knows nothing")
}

// After a leader's death the others do not wait for timers that are drawn at random: they have a new one within a timeout and a half,
// and nobody is ever deposed that was heard.
func TestALostLeaderIsReplacedPromptly(t *testing.T) {
	t.Parallel()
	for range tiered(t, 4, 20) {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, 3)
			old, term := w.leader(w.nodes...)
			w.settle("", w.nodes...)
			time.Sleep(10 * time.Second)
			select {
			case <-term.Done():
				t.Fatal("deposed without a reason")
			default:
			}
			w.net.set(true, addrs(old), addrs(w.others(old)...))
			w.net.set(true, addrs(w.others(old)...), addrs(old))
			began := time.Now()
			w.leader(w.others(old)...)
			require.Less(t, time.Since(began), old.cfg.HeartbeatTimeout*3/2)
			w.net.set(false, addrs(old), addrs(w.others(old)...))
			w.net.set(false, addrs(w.others(old)...), addrs(old))
			w.close()
		})
	}
}

// A link that comes and goes (N7) does not inflate the term beyond one in five seconds.
func TestElection_FlappingLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, _ := w.leader(w.nodes...)
		flaky := w.others(leader)[0]
		began, before := time.Now(), leader.raft.CurrentTerm()
		random := rand.New(rand.NewPCG(1, 2))
		for i := range tiered(t, 40, 200) {
			w.net.set(i%2 == 0, addrs(flaky), addrs(w.others(flaky)...))
			if random.IntN(2) == 0 {
				w.net.set(i%2 == 0, addrs(w.others(flaky)...), addrs(flaky))
			}
			time.Sleep(100*time.Millisecond + time.Duration(random.Int64N(int64(4900*time.Millisecond))))
		}
		w.net.set(false, addrs(flaky), addrs(w.others(flaky)...))
		w.net.set(false, addrs(w.others(flaky)...), addrs(flaky))
		inflation := leader.raft.CurrentTerm() - before
		require.LessOrEqual(t, inflation, uint64(time.Since(began)/(5*time.Second)))
		w.close()
	})
}

// An election takes six writes in a row, which on a slow disk is longer than the configured timeout.
func TestElection_SlowDisks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, _ := w.leader(w.nodes...)
		w.settle("", w.nodes...)
		for _, m := range w.others(old) {
			m.disk.slowDown(400 * time.Millisecond)
		}
		old.crash()
		w.electionLimit = 3 * time.Minute // split votes are frequent
		_, term := w.leader(w.others(old)...)
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.close()
	})
}
