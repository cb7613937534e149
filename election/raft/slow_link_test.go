package raft

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/offer"
)

// throughLine carries the connections that are dialled to an address, if it has a line.
func (n *memNet) throughLine(dial func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		line, ok := n.lines.Load(to)
		if !ok {
			return dial(ctx, to)
		}
		return line.(*delayline.Stream).Dial(ctx, func() (net.Conn, error) { return dial(ctx, to) })
	}
}

// A farCluster has a leader, a follower beside it, and one behind a slow link.
type farCluster struct {
	*testCluster
	head, near, far *master
	term            election.Term
	line            *delayline.Stream
}

func withFarFollower(t *testing.T, link delayline.Link, test func(*testing.T, farCluster), edit ...func(*Config)) {
	synctest.Test(t, func(t *testing.T) {
		c := farCluster{testCluster: newTestCluster(t, 3, edit...), line: delayline.NewStream(link)}
		c.head, c.term = c.leader(c.nodes...)
		c.near, c.far = c.others(c.head)[0], c.others(c.head)[1]
		synctest.Wait() // or a dial that is under way would get around the line
		c.net.lines.Store(c.far.addr, c.line)
		c.net.dialed.Range(func(conn, _ any) bool {
			if conn := conn.(*memConn); conn.to == c.far.addr {
				_ = conn.Close()
			}
			return true
		})
		time.Sleep(2 * time.Second)
		test(t, c)
		c.close()
		time.Sleep(time.Minute) // for what is still on the line
	})
}

// write proposes a batch of entries every 20 ms, and returns when all are committed.
func (c farCluster) write(d time.Duration, batch, size int) {
	var done sync.WaitGroup
	entry := []byte(strings.Repeat("x", size))
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		for range batch {
			done.Add(1)
			c.term.Propose(entry, func(_ uint64, _ any, err error) {
				assert.NoError(c.t, err)
				done.Done()
			})
		}
	}
	done.Wait()
}

func codesOf(problems []offer.Problem) (codes []string) {
	for _, p := range problems {
		codes = append(codes, strings.TrimSpace(p.Code+" "+p.Subject))
	}
	return codes
}

func TestFarFollower_KeepsUpWith5000WritesASecond(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 75 * time.Millisecond}, func(t *testing.T, c farCluster) {
		c.write(2*time.Second, 100, 8)
		c.net.set(true, addrs(c.near), addrs(c.head))
		cut := time.Now()
		_, err := propose(c.term, "after")
		require.NoError(t, err)
		require.Less(t, time.Since(cut), time.Second)
		require.Empty(t, c.head.Problems())
	})
}

// At 1 Mbit/s, 16 of the largest entries take longer than ioTimeout.
func TestFarFollower_LagsVisiblyAndCatchesUp(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 75 * time.Millisecond, Rate: 1e6}, func(t *testing.T, c farCluster) {
		const entries = 24
		c.write(time.Millisecond, entries, election.MaxEntry)
		time.Sleep(2 * maxLag)
		require.Contains(t, codesOf(c.head.Problems()), "master-lagging "+c.far.addr) // its full link may be listed too
		time.Sleep(20 * time.Second)
		require.Equal(t, c.head.raft.LastIndex(), c.far.raft.LastIndex())
		require.Empty(t, c.head.Problems())
		require.Less(t, c.line.Sent(), int64(entries*election.MaxEntry*11/10))
	})
}

// The library waits for up to 10 s before it sends entries to a follower that has been away.
func TestFollowerLag_AReturnIsOnlyANotice(t *testing.T) {
	withFarFollower(t, delayline.Link{}, func(t *testing.T, c farCluster) {
		var severities []offer.Severity
		for away := 10 * time.Second; away < 30*time.Second; away += 3 * time.Second {
			c.far.stop()
			c.write(time.Millisecond, 1, 8)
			time.Sleep(away)
			c.far = c.start(c.far.addr, c.far.dir, c.far.disk)
			for range 20 {
				time.Sleep(time.Second)
				for _, p := range c.head.Problems() {
					if p.Code == "master-lagging" {
						severities = append(severities, p.Severity)
					}
				}
			}
			require.Equal(t, c.head.raft.LastIndex(), c.far.raft.LastIndex())
		}
		c.nodes = []*master{c.head, c.near, c.far}
		require.Equal(t, []offer.Severity{offer.SeverityInfo}, slices.Compact(severities))
	})
}

func TestFollowerLag_AReturnIsExcusedForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lag followerLag
		lag.forget("f", 1)
		lag.record("f", 1, 0, 9)
		time.Sleep(returnLag + time.Second)
		problems := lag.problems([]hraft.Server{{ID: "f", Suffrage: hraft.Voter}}, 1, 9)
		require.Len(t, problems, 1)
		require.Equal(t, offer.SeverityWarning, problems[0].Severity)
	})
}

func TestFollowerLag_IsExcusedOnlyOnceBeforeItCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lag followerLag
		returnWithout := func(entry uint64) offer.Severity {
			lag.forget("f", 1)
			lag.forget("f", 1)
			lag.record("f", 1, entry-1, entry)
			time.Sleep(maxLag + time.Second)
			return lag.problems([]hraft.Server{{ID: "f", Suffrage: hraft.Voter}}, 1, entry)[0].Severity
		}

		require.Equal(t, offer.SeverityInfo, returnWithout(9))
		require.Equal(t, offer.SeverityWarning, returnWithout(9))
		require.Equal(t, offer.SeverityWarning, returnWithout(9))

		lag.record("f", 1, 9, 9)
		require.Equal(t, offer.SeverityInfo, returnWithout(10))
	})
}

// appendInParts relies on this: the library takes the entries that a request has after the call for
// those that the follower has stored.
func TestLibrary_SendsWhatWasRemovedFromARequestAgain(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 10 * time.Millisecond, Rate: 1e6}, func(t *testing.T, c farCluster) {
		c.net.set(true, addrs(c.near), addrs(c.head))
		var done sync.WaitGroup
		for range 12 {
			done.Add(1)
			c.term.Propose(make([]byte, election.MaxEntry), func(index uint64, _ any, err error) {
				assert.NoError(t, err)
				assert.GreaterOrEqual(t, c.far.raft.LastIndex(), index, "it was committed before the follower had it")
				done.Done()
			})
		}
		done.Wait()
	})
}

func TestFollowerLink_RewindsFasterAndFaster(t *testing.T) {
	var link followerLink
	next, trips := uint64(2000), 0
	for ; next > 100; trips++ {
		resp := hraft.AppendEntriesResponse{LastLog: 2048}
		link.speedRewind(&hraft.AppendEntriesRequest{PrevLogEntry: next - 1}, &resp)
		next = min(next-1, resp.LastLog+1) // as the library does
	}
	require.Less(t, trips, 20)
}

func TestProblems_SlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		m, term := w.leader(w.nodes...)
		for _, c := range []struct {
			flush time.Duration
			want  string
		}{{50 * time.Millisecond, "[master-disk-slow info]"}, {300 * time.Millisecond, "[master-disk-slow warning]"}, {10 * time.Millisecond, "[]"}} {
			m.disk.slowDown(c.flush)
			for range 16 {
				_, err := propose(term, "x")
				require.NoError(t, err)
			}
			var got []any
			for _, p := range m.Problems() {
				got = append(got, p.Code, p.Severity)
			}
			require.Equal(t, c.want, fmt.Sprint(got))
		}
		w.close()
	})
}

// needSnapshot cuts the far follower off until the leader's log no longer reaches back to it.
func (c farCluster) needSnapshot() {
	c.net.set(true, addrs(c.head, c.near), addrs(c.far))
	c.write(time.Millisecond, 20, 10<<10)
	require.NoError(c.t, c.head.TakeSnapshot(c.t.Context()))
	time.Sleep(2 * ioTimeout) // for the requests that are under way
	c.net.set(false, addrs(c.head, c.near), addrs(c.far))
}

func shortLog(c *Config) { c.TrailingLogs = 2 }

// A snapshot of 200 KiB gets 10 s at first, and needs 50 s.
func TestFarFollower_SnapshotGetsLongerUntilItArrives(t *testing.T) {
	withFarFollower(t, delayline.Link{}, func(t *testing.T, c farCluster) {
		c.net.lines.Clear() // a line would still deliver what the leader has given up
		c.needSnapshot()
		c.net.bulkRate.Store(4096)
		failing := "master-snapshot-failing " + c.far.addr
		var listed bool
		for end := time.Now().Add(5 * time.Minute); c.far.state.text() != c.head.state.text(); time.Sleep(time.Second) {
			require.True(t, time.Now().Before(end), "the snapshot has not arrived")
			listed = listed || slices.Contains(codesOf(c.head.Problems()), failing)
		}
		require.True(t, listed)
		time.Sleep(time.Second)
		require.Empty(t, c.head.Problems())
	}, shortLog)
}

func TestProblems_SlowLinkOfAnIdleCluster(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 150 * time.Millisecond}, func(t *testing.T, c farCluster) {
		time.Sleep(20 * time.Second)
		require.Equal(t, []string{"master-link-slow " + c.far.addr}, codesOf(c.head.Problems()))
		require.Equal(t, offer.SeverityInfo, c.head.Problems()[0].Severity)
		require.Equal(t, "takes 300ms or more to answer the leader", c.head.Problems()[0].Message)

		c.net.set(true, addrs(c.near), addrs(c.head, c.far))
		time.Sleep(10 * time.Second)
		require.Equal(t, offer.SeverityWarning, c.head.Problems()[0].Severity, "every change waits for it")

		c.line.Set(delayline.Link{Delay: 75 * time.Millisecond})
		time.Sleep(2 * time.Second)
		require.Empty(t, c.head.Problems())
	})
}

// The election takes longer than its timeout.
func TestTransfer_OverASlowLink(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 300 * time.Millisecond}, func(t *testing.T, c farCluster) {
		time.Sleep(10 * time.Second)
		c.far.disk.slowDown(400 * time.Millisecond)
		require.NoError(t, c.head.Transfer(t.Context(), c.far.nodeID))
		next, _ := c.leader(c.far, c.near)
		require.Same(t, c.far, next)
	})
}

// The successor needs two round trips to catch up, which is more than an election timeout.
func TestTransfer_OverASlowLinkWhileWritesGoOn(t *testing.T) {
	withFarFollower(t, delayline.Link{Delay: 400 * time.Millisecond}, func(t *testing.T, c farCluster) {
		time.Sleep(20 * time.Second)
		var writer sync.WaitGroup
		ctx, stop := context.WithCancel(t.Context())
		writer.Go(func() {
			for ctx.Err() == nil {
				c.term.Propose([]byte("x"), func(uint64, any, error) {})
				time.Sleep(20 * time.Millisecond)
			}
		})
		time.Sleep(2 * time.Second)
		err := c.head.Transfer(t.Context(), c.far.nodeID)
		stop()
		writer.Wait()
		require.NoError(t, err)
		next, _ := c.leader(c.far, c.near)
		require.Same(t, c.far, next)
	})
}

// The followers' disks can confirm a change without the leader's, but the leader waits for its own.
func TestProblems_SlowDiskOfALeaderThatWritesLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		m, term := w.leader(w.nodes...)
		m.disk.slowDown(time.Second)
		for range 3 {
			require.Empty(t, m.Problems())
			_, err := propose(term, "x")
			require.NoError(t, err)
		}
		require.Equal(t, []string{"master-disk-slow"}, codesOf(m.Problems()))
		w.close()
	})
}
