package raft

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A playedFollower is a real master whose leader the test plays.
type playedFollower struct {
	*master
	t       *testing.T
	peer    *member
	servers []hraft.Server
	term    uint64
	history []*hraft.Log // the leader's log, by index
}

func withPlayedFollower(t *testing.T, test func(*testing.T, *playedFollower)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 2)
		leader, _ := w.leader(w.nodes...)
		time.Sleep(time.Second)
		f := &playedFollower{master: w.others(leader)[0], t: t, servers: leader.servers(), term: 10, history: []*hraft.Log{{}}}
		w.net.set(true, addrs(w.nodes...), addrs(w.nodes...))
		leader.stop()
		w.net.set(false, addrs(w.nodes...), addrs(w.nodes...))
		for index := range f.raft.LastIndex() {
			entry := new(hraft.Log)
			require.NoError(t, f.disk.GetLog(index+1, entry))
			f.history = append(f.history, entry)
		}
		f.peer = w.member(leader)
		defer func() {
			f.peer.close()
			f.stop()
		}()
		test(t, f)
	})
}

// newLeader begins a term whose leader has other entries from first to last.
func (f *playedFollower) newLeader(first, last int) {
	f.term++
	f.history = f.history[:min(first, len(f.history))]
	for index := len(f.history); index <= last; index++ {
		entry := newEntry(fmt.Appendf(nil, "%d/%d", index, f.term))
		entry.Index, entry.Term = uint64(index), f.term
		f.history = append(f.history, &entry)
	}
}

func (f *playedFollower) stateAt(index uint64) string {
	var state ledger
	for _, entry := range f.history[1 : index+1] {
		if entry.Type == hraft.LogCommand {
			_, _ = state.Apply(entry.Index, entry.Data)
		}
	}
	return state.text()
}

func (f *playedFollower) target() (hraft.ServerID, hraft.ServerAddress) {
	id := hraft.ServerID(f.nodeID)
	return id, peerTarget(id, hraft.ServerAddress(f.addr))
}

// accepts sends the entries after previous, up to last.
func (f *playedFollower) accepts(previous, last, commit uint64) bool {
	f.t.Helper()
	id, address := f.target()
	var resp hraft.AppendEntriesResponse
	require.NoError(f.t, f.peer.AppendEntries(id, address, &hraft.AppendEntriesRequest{RPCHeader: f.peer.header, Term: f.term,
		PrevLogEntry: previous, PrevLogTerm: f.history[previous].Term, Entries: f.history[previous+1 : last+1], LeaderCommitIndex: commit}, &resp))
	synctest.Wait()
	return resp.Success
}

func (f *playedFollower) sendSnapshot(index uint64, size int, data io.Reader) bool {
	id, address := f.target()
	var resp hraft.InstallSnapshotResponse
	err := f.peer.InstallSnapshot(id, address, &hraft.InstallSnapshotRequest{RPCHeader: f.peer.header, SnapshotVersion: 1, Term: f.term,
		LastLogIndex: index, LastLogTerm: f.history[index].Term, Size: int64(size),
		Configuration: hraft.EncodeConfiguration(hraft.Configuration{Servers: f.servers}), ConfigurationIndex: 1}, &resp, data)
	return err == nil && resp.Success
}

func (f *playedFollower) install(index uint64) {
	f.t.Helper()
	var data bytes.Buffer
	_, _ = ledgerSnapshot{reign: 1, text: f.stateAt(index)}.WriteTo(&data)
	require.True(f.t, f.sendSnapshot(index, data.Len(), &data))
}

// A leader repeats a request whose answer was lost (hashicorp/raft#205 and #86).
func TestSnapshotReceive_RepeatedEntries(t *testing.T) {
	withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
		f.newLeader(10, 30)
		f.install(20)
		for _, r := range [][2]uint64{{20, 25}, {20, 25}, {20, 20}, {12, 15}, {15, 27}, {0, 30}} {
			require.True(t, f.accepts(r[0], r[1], 30), "entries after %d to %d", r[0], r[1])
		}
		require.Equal(t, f.stateAt(30), f.state.text())
	})
}

// Only a leader that has lost committed entries can differ from a snapshot.
func TestSnapshotReceive_RejectsAnotherHistory(t *testing.T) {
	withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
		f.newLeader(10, 30)
		f.install(20)
		f.newLeader(15, 30)
		for _, r := range [][2]uint64{{20, 25}, {12, 16}, {12, 25}} {
			require.False(t, f.accepts(r[0], r[1], 30), "entries after %d to %d", r[0], r[1])
		}
	})
}

// The follower has a deposed leader's entries up to, or beyond, the snapshot (hashicorp/raft#697).
func TestSnapshotReceive_DivergentLog(t *testing.T) {
	for _, last := range []uint64{15, 20, 25, 35} {
		t.Run(fmt.Sprint(last), func(t *testing.T) {
			withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
				f.newLeader(10, 35)
				require.True(t, f.accepts(0, last, 9))
				f.newLeader(10, 30)
				f.install(20)
				assert.ErrorIs(t, f.disk.GetLog(12, new(hraft.Log)), hraft.ErrLogNotFound, "as the leader, it would replicate this entry")
				assert.Equal(t, position{Term: f.term, Index: 20}, f.transport.handshaker.currentHello().At)

				require.True(t, f.accepts(20, 20, 30))
				require.Equal(t, f.stateAt(20), f.state.text())
				require.True(t, f.accepts(20, 30, 30))
				require.Equal(t, f.stateAt(30), f.state.text())
			})
		})
	}
}

func TestSnapshotReceive_NeverGoesBack(t *testing.T) {
	withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
		f.newLeader(10, 30)
		grown := hraft.Configuration{Servers: append([]hraft.Server{{Suffrage: hraft.Nonvoter, ID: "new", Address: "new:1"}}, f.servers...)}
		f.history[28] = &hraft.Log{Index: 28, Term: f.term, Type: hraft.LogConfiguration, Data: hraft.EncodeConfiguration(grown)}
		f.install(20)
		require.True(t, f.accepts(20, 30, 30))

		for _, index := range []uint64{25, 20, 15} {
			f.install(index)
			require.Len(t, f.Elector.servers(), 3)
			require.Equal(t, f.stateAt(30), f.state.text())
		}

		// The repeat arrives while the library starts, as when a looping follower is upgraded.
		f.stop()
		time.AfterFunc(100*time.Millisecond, f.disk.hang())
		f.master = f.w.start(f.addr, f.dir, f.disk)
		synctest.Wait()
		f.peer.CloseStreams()
		f.install(20)
		f.self()
		require.Len(t, f.Elector.servers(), 3)
	})
}

// The library reads a snapshot on the goroutine that also votes and appends.
func TestSnapshotReceive_SenderFallsSilent(t *testing.T) {
	withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
		f.newLeader(10, 30)
		rest, sender := io.Pipe()
		defer sender.Close()
		go f.sendSnapshot(20, 2<<20, io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<20)), rest))
		time.Sleep(20 * time.Second)
		require.True(t, f.accepts(0, 30, 30))
	})
}
