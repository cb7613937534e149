package raft

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/stretchr/testify/require"
)

func joins(c *Config) { c.Join, c.Bootstrap = true, nil }

func (m *master) self() election.Peer {
	m.w.t.Helper()
	p, err := m.Self(context.Background())
	require.NoError(m.w.t, err)
	return p
}

// Masters are added removed and replaced while running.
func TestMembership_AddRemoveReplace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		w := newTestCluster(t, 1)
		first, term := w.leader(w.nodes...)
		for _, e := range []string{"a", "b"} {
			_, err := propose(term, e)
			require.NoError(t, err)
		}
		for _, addr := range []string{"m1:1", "m2:1"} {
			m := w.start(addr, t.TempDir(), newMemDisk(), joins)
			require.ErrorIs(t, m.Add(ctx, first.self()), election.ErrDeposed)
			require.NoError(t, first.Add(ctx, m.self()))
			require.NoError(t, first.Add(ctx, m.self())) // again is no change
			w.nodes = append(w.nodes, m)
		}
		w.settle("a\nb", w.nodes...)
		members, err := first.Members(ctx)
		require.NoError(t, err)
		require.Equal(t, []election.Member{
			{Peer: first.self(), Voter: true, Leader: true, Level: 7},
			{Peer: w.nodes[1].self(), Voter: true, Level: 7},
			{Peer: w.nodes[2].self(), Voter: true, Level: 7},
		}, members)

		// The second dies and is replaced at the same address.
		w.nodes[1].stop()
		require.ErrorContains(t, first.Add(ctx, election.Peer{ID: "m-new", Address: "m1:1"}), "belongs to master")
		require.NoError(t, first.Remove(ctx, w.nodes[1].nodeID))
		require.ErrorContains(t, first.Remove(ctx, w.nodes[1].nodeID), "not in the configuration")
		w.nodes[1] = w.start("m1:1", t.TempDir(), newMemDisk(), joins)
		require.NoError(t, first.Add(ctx, w.nodes[1].self()))
		_, err = propose(term, "c")
		require.NoError(t, err)
		w.settle("a\nb\nc", w.nodes...)

		// The leader removes itself.
		require.NoError(t, first.Remove(ctx, first.nodeID))
		<-term.Done()
		m, next := w.leader(w.nodes[1:]...)
		require.Greater(t, next.Reign(), term.Reign())
		_, err = propose(next, "d")
		require.NoError(t, err)
		time.Sleep(time.Minute) // a removed master disturbs nobody (hashicorp/raft 524)
		_, err = propose(next, "e")
		require.NoError(t, err)
		members, err = m.Members(ctx)
		require.NoError(t, err)
		require.Len(t, members, 2)
		w.close()
	})
}

// A new master that is not there costs nothing: it has no vote before it has caught up.
func TestMembership_AddUnreachable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		first, term := w.leader(w.nodes...)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err := first.Add(ctx, election.Peer{ID: "m-away", Address: "away:1"})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "has no vote yet")
		_, err = propose(term, "on")
		require.NoError(t, err)
		members, err := first.Members(context.Background())
		require.NoError(t, err)
		require.Len(t, members, 2)
		require.False(t, members[1].Voter)
		require.NoError(t, first.Remove(context.Background(), "m-away"))
		w.close()
	})
}

// A change that leaves fewer masters that answer than it takes to commit it would leave the cluster without a leader for good, so it is refused. Those who do
// not answer are removed first.
func TestMembership_KeepsQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := context.Background()
		w := newTestCluster(t, 3)
		first, term := w.leader(w.nodes...)
		dead, living := w.others(first)[0], w.others(first)[1]
		copied := w.start("m9:1", t.TempDir(), newMemDisk(), joins)
		require.NoError(t, first.AddNonVoter(ctx, copied.self()))
		w.settle("", w.nodes...)
		time.Sleep(10 * time.Second)
		dead.crash()
		copied.stop()
		for _, id := range []string{living.nodeID, first.nodeID} {
			err := first.Remove(ctx, id)
			require.ErrorContains(t, err, "no answer from "+dead.nodeID+" at "+dead.addr+": start or remove those first")
			_, err = propose(term, "goes on")
			require.NoError(t, err)
		}
		require.NoError(t, first.Remove(ctx, dead.nodeID))
		require.NoError(t, first.Remove(ctx, living.nodeID))

		// One that has the whole log and has died does not get a vote either.
		short, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		require.ErrorContains(t, first.Add(short, copied.self()), "has no vote yet")
		_, err := propose(term, "alone")
		require.NoError(t, err)
		w.close()
	})
}

// The last master is not removed and bad peers are refused.
func TestMembership_InvalidChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := context.Background()
		w := newTestCluster(t, 1)
		first, _ := w.leader(w.nodes...)
		require.ErrorContains(t, first.Remove(ctx, first.nodeID), "the last voter")
		require.ErrorContains(t, first.Add(ctx, election.Peer{ID: "", Address: "a:1"}), "Peer.ID")
		require.ErrorContains(t, first.Add(ctx, election.Peer{ID: "a\nb", Address: "a:1"}), "Peer.ID")
		require.ErrorContains(t, first.Add(ctx, election.Peer{ID: "x", Address: "nonsense"}), "host:port")
		require.ErrorContains(t, first.Transfer(ctx, "nobody"), "not in the configuration")
		w.close()
	})
}

func TestMembers_ReportsAVoterThatDoesNotAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		defer w.close()
		leader, _ := w.leader(w.nodes...)
		unresponsive := func() (ids []string) {
			time.Sleep(10 * time.Second)
			members, err := leader.Members(t.Context())
			require.NoError(t, err)
			for _, m := range members {
				if m.Unresponsive {
					ids = append(ids, m.ID)
				}
			}
			return ids
		}
		require.Empty(t, unresponsive())
		follower := w.nodes[0]
		if follower == leader {
			follower = w.nodes[1]
		}
		follower.stop()
		w.nodes = slices.DeleteFunc(w.nodes, func(m *master) bool { return m == follower })
		require.Equal(t, []string{follower.nodeID}, unresponsive())
	})
}

// A master that is given the id of another, which still runs, does not take its place.
func TestMembership_DuplicateID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := context.Background()
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		other := w.others(leader)[0]
		second := w.start("elsewhere:1", t.TempDir(), newMemDisk(), joins, func(c *Config) { c.NodeID = other.nodeID })
		before, err := leader.Members(ctx)
		require.NoError(t, err)
		for id, was := range map[string]string{other.nodeID: "still answers at " + other.addr, leader.nodeID: "the leader at " + leader.addr} {
			err := leader.Add(ctx, election.Peer{ID: id, Address: "elsewhere:1"})
			require.ErrorContains(t, err, "two masters have this id")
			require.ErrorContains(t, err, was)
			require.ErrorContains(t, leader.AddNonVoter(ctx, election.Peer{ID: id, Address: "elsewhere:1"}), "remove it first")
		}
		require.ErrorContains(t, leader.AddNonVoter(ctx, election.Peer{ID: "m-new", Address: other.addr}), "belongs to master "+other.nodeID)
		require.ErrorContains(t, leader.AddNonVoter(ctx, election.Peer{ID: "m-new", Address: "half:"}), "host:port")
		require.ErrorIs(t, other.AddNonVoter(ctx, second.self()), election.ErrDeposed)
		after, err := leader.Members(ctx)
		require.NoError(t, err)
		require.Equal(t, before, after)
		_, err = propose(term, "undisturbed")
		require.NoError(t, err)
		w.settle("undisturbed", w.nodes...)
		second.stop()
		w.close()
	})
}

// It goes on running meanwhile, and so do its connections.
func TestMembership_AddAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		w := newTestCluster(t, 3)
		first, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		again := w.others(first)[0]
		require.NoError(t, first.Remove(ctx, again.nodeID))
		time.Sleep(10 * time.Second)
		require.NoError(t, first.Add(ctx, again.self()))
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		w.close()
	})
}

// A master moves to another address.
func TestMembership_MoveAfterRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		w.awaitVoters(term)
		moved := w.others(leader)[0]
		moved.stop()
		again := w.start("elsewhere:1", moved.dir, moved.disk)
		require.Equal(t, moved.nodeID, again.self().ID)
		require.NoError(t, leader.Add(context.Background(), again.self()))
		_, err := propose(term, "moved")
		require.NoError(t, err)
		w.settle("moved", leader, again)
		moved.ended <- nil
		again.stop()
		w.close()
	})
}

// The address of a master's machine changes while the master runs. The others are told, and it goes on; when it leads, it is found at the new one.
func TestMembership_MoveWhileRunning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		moved, third := w.others(leader)[0], w.others(leader)[1]
		w.net.set(true, addrs(w.nodes...), addrs(moved))
		w.net.set(true, addrs(moved), addrs(w.nodes...))
		time.Sleep(time.Second) // what was open is lost
		w.net.mu.Lock()
		w.net.listeners["elsewhere:1"] = w.net.listeners[moved.addr]
		delete(w.net.listeners, moved.addr)
		w.net.mu.Unlock()
		w.net.set(false, addrs(w.nodes...), addrs(moved))
		w.net.set(false, addrs(moved), addrs(w.nodes...))

		now := election.Peer{ID: moved.nodeID, Address: "elsewhere:1"}
		require.NoError(t, leader.Add(context.Background(), now))
		_, err := propose(term, "moved")
		require.NoError(t, err)
		w.settle("moved", w.nodes...)
		require.NoError(t, leader.Transfer(context.Background(), moved.nodeID))
		_, next := w.leader(moved)
		_, err = propose(next, "leads")
		require.NoError(t, err)
		w.settle("leads", w.nodes...)
		for _, m := range []*master{leader, moved, third} {
			p, ok := m.Leader()
			require.True(t, ok)
			require.Equal(t, now, p)
		}
		w.close()
	})
}

// A master that was away takes the log from one that joined meanwhile.
func TestMembership_FollowMasterJoinedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		first, term := w.leader(w.nodes...)
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		away := w.others(first)[0]
		away.crash()
		joined := w.start("m9:1", t.TempDir(), newMemDisk(), joins)
		require.NoError(t, first.Add(context.Background(), joined.self()))
		require.NoError(t, first.Transfer(context.Background(), joined.nodeID))
		_, term = w.leader(joined)
		time.Sleep(time.Minute) // nothing that the first leader has sent is still on its way
		back := w.start(away.addr, away.dir, away.disk)
		_, err = propose(term, "b")
		require.NoError(t, err)
		w.settle("a\nb", joined, back)
		back.stop()
		joined.stop()
		w.close()
	})
}

// Three of five masters are up, and one of them was away when the other two joined: all whom it knows are gone, and its vote is needed.
func TestMembership_VoteForMasterJoinedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		first, term := w.leader(w.nodes...)
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		away, third := w.others(first)[0], w.others(first)[1]
		away.crash()
		joined := []*master{w.start("m8:1", t.TempDir(), newMemDisk(), joins), w.start("m9:1", t.TempDir(), newMemDisk(), joins)}
		for _, m := range joined {
			require.NoError(t, first.Add(context.Background(), m.self()))
		}
		w.nodes = append(w.nodes, joined...) // so that the leader cannot hand over as it crashes
		third.crash()
		first.crash()
		back := w.start(away.addr, away.dir, away.disk)
		_, term = w.leader(joined...)
		_, err = propose(term, "b")
		require.NoError(t, err)
		w.settle("a\nb", append(joined, back)...)
		back.stop()
		w.close()
	})
}

// A master that was away knows the only candidate as a non-voter, and its vote is needed.
func TestMembership_VoteForMasterPromotedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		first, term := w.leader(w.nodes...)
		joined := w.start("m9:1", t.TempDir(), newMemDisk(), joins)
		require.NoError(t, first.AddNonVoter(t.Context(), joined.self()))
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		away, third := w.others(first)[0], w.others(first)[1]
		away.crash()
		require.NoError(t, first.Add(t.Context(), joined.self()))
		require.NoError(t, first.Remove(t.Context(), third.nodeID))
		w.nodes = append(w.nodes, joined) // so that the leader cannot hand over as it crashes
		third.crash()
		first.crash()

		back := w.start(away.addr, away.dir, away.disk)
		_, term = w.leader(joined)
		_, err = propose(term, "b")
		require.NoError(t, err)
		w.settle("a\nb", joined, back)
		back.stop()
		joined.stop()
	})
}

// A master of another cluster of the same name, which is added while it is away, is left alone when it comes back: neither has anything of the other's.
func TestMembership_OtherCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		first, ours := w.leader(w.nodes...)
		other := w.start("w0:1", t.TempDir(), newMemDisk())
		_, theirs := w.leader(other)
		_, err := propose(theirs, "theirs")
		require.NoError(t, err)
		other.stop()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		require.ErrorIs(t, first.Add(ctx, election.Peer{ID: other.nodeID, Address: other.addr}), context.DeadlineExceeded)
		for range 20 { // so that this log goes further than the other
			_, err = propose(ours, "ours")
			require.NoError(t, err)
		}
		again := w.start(other.addr, other.dir, other.disk)
		_, theirs = w.leader(again)
		time.Sleep(time.Minute)
		for term, m := range map[election.Term]*master{ours: first, theirs: again} {
			_, err = propose(term, "the end")
			require.NoError(t, err)
			require.NotContains(t, m.state.text(), map[*master]string{first: "theirs", again: "ours"}[m])
		}
		require.Contains(t, again.log.String(), "is not in the configuration that node")
		again.stop()
		w.close()
	})
}
