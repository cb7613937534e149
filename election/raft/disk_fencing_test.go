package raft

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

// A follower that cannot store a new term does not answer in it. Run returns the disk's error, and
// the master starts again from the term that is on its disk.
func TestFencing_TermCannotBeWritten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		_, err := propose(term, "a")
		require.NoError(t, err)
		w.settle("a", w.nodes...)
		victim := w.others(leader)[0]
		full := errors.New("no space left")
		victim.disk.breaks(full)

		// The leader's own transport carries the request, so that it passes the handshake.
		request := &hraft.AppendEntriesRequest{RPCHeader: header(leader.nodeID, leader.addr), Term: leader.raft.CurrentTerm() + 1}
		sender := hraft.NewNetworkTransport(newStream(leader.addr, nil, w.net.dialer(leader.addr), &handshaker{
			self: leader.ownHello, guard: leader.guard, members: func() map[string]string { return nil },
			lastEntry: func() position { return position{} }, identity: leader.clusterIdentity,
		}, 1, leader.Elector.log, func(error) {}), 1, time.Second, io.Discard)
		defer sender.Close()
		var response hraft.AppendEntriesResponse
		id := hraft.ServerID(victim.nodeID)
		err = sender.AppendEntries(id, peerTarget(id, hraft.ServerAddress(victim.addr)), request, &response)
		require.Error(t, err, "it answered in a term that it has not stored")
		require.ErrorIs(t, <-victim.ended, full)

		victim.disk.breaks(nil)
		back := w.start(victim.addr, victim.dir, victim.disk)
		w.settle("a", back)
		w.nodes = append(w.others(victim), back)
		w.close()
	})
}

// The state machine stops at a committed entry that cannot be read, and Run returns the error.
func TestFencing_CommittedEntryCannotBeRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 1)
		m, term := w.leader(w.nodes...)
		for _, entry := range []string{"a", "b", "c"} {
			_, err := propose(term, entry)
			require.NoError(t, err)
		}
		m.stop()
		last, err := m.disk.LastIndex()
		require.NoError(t, err)

		m.disk.slowDown(time.Millisecond) // so that its election takes time
		m = w.start(m.addr, m.dir, m.disk)
		m.self() // it has checked its log, and applies it once it is elected
		m.disk.damage(last - 1)
		require.ErrorIs(t, <-m.ended, election.ErrDamaged)
		require.NotContains(t, m.state.text(), "c")
	})
}

func TestWatchedStore_RefusesWritesAfterAFailure(t *testing.T) {
	t.Parallel()
	disk, full := newMemDisk(), errors.New("no space left")
	disk.breaks(full)
	var failures []error
	w := newWatchedStore(disk, func(err error) { failures = append(failures, err) }, func(uint64) { t.Error("not written") })
	require.ErrorIs(t, w.SetUint64([]byte(keyTerm), 1), full)
	disk.breaks(nil)
	require.ErrorIs(t, w.Set([]byte("k"), nil), errStoreDisabled)
	require.Equal(t, []error{full}, failures)
}
