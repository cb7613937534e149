package raft

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// startInPlaceOf starts an empty master with a new ID, which gets all new connections to old's address.
func (w *testCluster) startInPlaceOf(old *master) *master {
	m := w.start(old.addr, w.t.TempDir(), newMemDisk(), joins, func(c *Config) { c.NodeID = "m-successor" })
	w.nodes = append(w.others(old), m)
	return m
}

func TestPeerTarget_WipedMasterCompletesNoMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		lagging, wiped := w.others(leader)[0], w.others(leader)[1]
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		w.net.set(true, addrs(leader, lagging), addrs(leader, lagging))
		_, err = propose(term, "confirmed")
		require.NoError(t, err)

		wiped.stop()
		successor := w.startInPlaceOf(wiped)
		_, err = propose(term, "unconfirmed")
		require.Error(t, err)
		before := lagging.raft.CurrentTerm()
		time.Sleep(time.Minute)
		require.Equal(t, before, lagging.raft.CurrentTerm(), "it won no pre-vote")
		successor.self()
		require.Zero(t, successor.raft.LastIndex())

		w.net.set(false, addrs(leader, lagging), addrs(leader, lagging))
		_, term = w.leader(w.nodes...)
		_, err = propose(term, "z")
		require.NoError(t, err)
		w.settle("z", leader, lagging)
		require.Contains(t, lagging.state.text(), "a\nconfirmed\n")
		w.close()
	})
}

// A name has moved to a new master, while the leader still has connections to the old one.
func TestPeerTarget_RemovedMasterDoesNotAcknowledgeForItsSuccessor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		other, old := w.others(leader)[0], w.others(leader)[1]
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		require.NoError(t, leader.Remove(t.Context(), old.nodeID))
		synctest.Wait()
		successor := w.startInPlaceOf(old)
		require.NoError(t, leader.Add(t.Context(), successor.self()))

		w.net.set(true, addrs(leader, other), addrs(leader, other))
		_, err = propose(term, "confirmed")
		require.NoError(t, err)
		synctest.Wait()
		assert.Equal(t, leader.raft.LastIndex(), successor.raft.LastIndex(), "a majority has the confirmed entry")
		assert.Less(t, old.raft.LastIndex(), leader.raft.LastIndex())
		old.stop()
		w.close()
	})
}

// The sender's configuration cannot be relied on: it may change after a connection has been pooled.
func TestPeerTarget_NoRequestReachesAnotherID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		leader, _ := w.leader(w.nodes...)
		empty := w.start("m1:1", t.TempDir(), newMemDisk(), joins)
		newID, address := hraft.ServerID(empty.self().ID), hraft.ServerAddress(empty.addr)
		peer := w.member(leader)
		sender := &transport{NetworkTransport: peer.NetworkTransport, library: new(atomic.Pointer[hraft.Raft]),
			maxJump: 10, handshaker: peer.stream.handshaker}
		preVote := &hraft.RequestPreVoteRequest{RPCHeader: peer.header, Term: 1}
		answer := sender.RequestPreVote(newID, address, preVote, &hraft.RequestPreVoteResponse{})
		require.EqualError(t, answer, errAbstains.Error(), "the request has arrived, and its connection is pooled")

		vote := &hraft.RequestVoteRequest{RPCHeader: peer.header, Term: 1}
		entries := &hraft.AppendEntriesRequest{RPCHeader: peer.header, Term: 1}
		timeout := &hraft.TimeoutNowRequest{RPCHeader: peer.header}
		snapshot := &hraft.InstallSnapshotRequest{RPCHeader: peer.header, SnapshotVersion: 1}
		for name, err := range map[string]error{
			"pre-vote": sender.RequestPreVote("m-old", address, preVote, &hraft.RequestPreVoteResponse{}),
			"vote":     sender.RequestVote("m-old", address, vote, &hraft.RequestVoteResponse{}),
			"entries":  sender.AppendEntries("m-old", address, entries, &hraft.AppendEntriesResponse{}),
			"snapshot": sender.InstallSnapshot("m-old", address, snapshot, &hraft.InstallSnapshotResponse{}, strings.NewReader("")),
			"transfer": sender.TimeoutNow("m-old", address, timeout, &hraft.TimeoutNowResponse{}),
		} {
			assert.ErrorContains(t, err, `expects "m-old"`, name)
		}
		peer.close()
		empty.stop()
		w.close()
	})
}
