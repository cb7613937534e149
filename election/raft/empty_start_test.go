package raft

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

func requireNoLeader(t *testing.T, nodes ...*master) {
	t.Helper()
	time.Sleep(time.Minute)
	for _, m := range nodes {
		leader, known := m.Leader()
		require.False(t, known, "%s follows %v", m.addr, leader)
	}
}

// An entry is on the leader and on one follower. That follower loses its directory, and the leader
// is down. The two masters that lack the entry must not elect each other.
func TestEmptyStart_KeepsCommittedEntry(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*Config){
		"Bootstrap": func(*Config) {},
		"Meet":      func(c *Config) { c.Meet = true },
		"Join":      func(c *Config) { c.Join = true },
		"NoPeers":   joins,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t, 3, func(c *Config) { c.Meet = name == "Meet" })
				usual := func(c *Config) { c.Bootstrap = w.peers }
				leader, term := w.leader(w.nodes...)
				lost, behind := w.others(leader)[0], w.others(leader)[1]
				_, err := propose(term, "a")
				require.NoError(t, err)
				w.settle("a", w.nodes...)
				behind.stop()
				_, err = propose(term, "confirmed")
				require.NoError(t, err)
				lost.stop()
				leader.stop()

				// Without its records of the peers, it cannot tell that one has gone back.
				guard, err := openGuard(behind.dir)
				require.NoError(t, err)
				require.NoError(t, guard.save(func(string) bool { return false }))
				behind = w.start(behind.addr, behind.dir, behind.disk, usual)
				sameID := func(c *Config) { c.NodeID = lost.nodeID }
				empty := w.start(lost.addr, t.TempDir(), newMemDisk(), usual, sameID, edit)
				requireNoLeader(t, behind, empty)

				// It remembers, although no peer answers at its next start.
				behind.stop()
				empty.stop()
				empty = w.start(empty.addr, empty.dir, empty.disk, usual, edit)
				time.Sleep(time.Minute)
				behind = w.start(behind.addr, behind.dir, behind.disk, usual)
				requireNoLeader(t, behind, empty)

				leader = w.start(leader.addr, leader.dir, leader.disk, usual)
				w.leader(leader, behind, empty)
				w.settle("confirmed", leader, behind, empty)
				time.Sleep(time.Second)
				require.True(t, empty.Ready(t.Context()))
				leader.stop()
				w.leader(behind, empty) // needs its vote
				behind.stop()
				empty.stop()
			})
		})
	}
}

// A master that has only a part of the log neither votes nor stands.
func TestEmptyStart_PartialLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		usual := func(c *Config) { c.Bootstrap = w.peers }
		leader, term := w.leader(w.nodes...)
		lost, other := w.others(leader)[0], w.others(leader)[1]
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		lost.stop()
		other.stop()
		leader.stop()
		require.NoError(t, markEmptied(lost.dir))

		lost = w.start(lost.addr, lost.dir, lost.disk, usual)
		other = w.start(other.addr, other.dir, other.disk, usual)
		requireNoLeader(t, lost, other)
		lost.stop()
		other.stop()
	})
}

func TestEmptyStart_LateThird(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &testCluster{t: t, net: newMemNet()}
		start := func(address string) *master {
			m := w.start(address, t.TempDir(), newMemDisk(), func(c *Config) {
				c.Bootstrap = []election.Peer{{Address: "m0:1"}, {Address: "m1:1"}, {Address: "m2:1"}}
			})
			w.nodes = append(w.nodes, m)
			return m
		}
		requireNoLeader(t, start("m2:1"))
		start("m0:1")
		leader, term := w.leader(w.nodes...)
		_, err := propose(term, "a")
		require.NoError(t, err)
		time.Sleep(time.Hour)

		third := start("m1:1")
		w.settle("a", w.nodes...)
		time.Sleep(time.Second)
		require.True(t, third.Ready(t.Context()))
		leader.stop()
		w.nodes = w.others(leader)
		w.leader(w.nodes...)
		w.close()
	})
}

// A cluster of one needs its second voter for every election, so that master must not get a vote while
// it abstains: it could never catch up if the leader stopped.
func TestEmptyStart_LeaderStopsDuringAdd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		first, _ := w.leader(w.nodes...)
		restart := func() {
			first.stop()
			first = w.start(first.addr, first.dir, first.disk)
		}
		add := func(m *master) error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			return first.Add(ctx, m.self())
		}

		// It gets the log, but cannot ask where that ends.
		link := [2]string{"m1:1", first.addr}
		w.net.rejected.Store(link, true)
		second := w.start("m1:1", t.TempDir(), newMemDisk(), joins)
		require.ErrorContains(t, add(second), "has no vote yet")
		restart()
		w.leader(first)

		w.net.rejected.Delete(link)
		require.NoError(t, add(second))
		second.stop()
		restart()
		second = w.start(second.addr, second.dir, second.disk, joins)
		w.nodes = []*master{first, second}
		w.leader(w.nodes...)
		w.close()
	})
}

// Join was a mistake, and is taken back before any leader has reached the master.
func TestEmptyStart_FoundsAfterJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &testCluster{t: t, net: newMemNet()}
		m := w.start("m0:1", t.TempDir(), newMemDisk(), joins)
		requireNoLeader(t, m)
		m.stop()

		m = w.start(m.addr, m.dir, m.disk)
		w.leader(m)
		m.stop()
	})
}
