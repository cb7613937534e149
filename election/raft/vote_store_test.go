package raft

import (
	"io"
	"testing"
	"testing/synctest"

	hraft "github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestVote_NoHeartbeatOverlapsANewTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newMemDisk()
		s := &voteStore{StableStore: disk}
		store := func(term uint64) { assert.NoError(t, s.SetUint64([]byte(keyTerm), term)) }
		store(1)
		require.True(t, s.duringTerm(1, func() { store(1) }), "the library's handler may store its own term")

		release := disk.hang()
		defer release()
		go store(2)
		synctest.Wait()
		require.False(t, s.duringTerm(1, func() { t.Error("the heartbeat was handled") }))
	})
}

// A crash between the two writes of a vote must not give the new term's vote to the previous
// candidate, whose log the library would not check (hashicorp/raft#661).
func TestVote_CrashBetweenItsWrites(t *testing.T) {
	withPlayedFollower(t, func(t *testing.T, f *playedFollower) {
		grants := func(candidate string, term, lastTerm uint64) bool {
			id, address := f.target()
			var resp hraft.RequestVoteResponse
			err := f.peer.RequestVote(id, address, &hraft.RequestVoteRequest{RPCHeader: header(string(f.peer.header.ID), candidate),
				Term: term, LastLogTerm: lastTerm, LastLogIndex: 1, LeadershipTransfer: true}, &resp)
			return err == nil && resp.Granted
		}
		require.True(t, grants("previous:1", 10, 9))
		f.disk.after(2, io.ErrShortWrite) // the term, and half of the vote
		require.False(t, grants("next:1", 11, 9))
		require.Error(t, <-f.ended)

		f.disk.breaks(nil)
		f.master = f.w.start(f.addr, f.dir, f.disk)
		f.self()
		f.peer.CloseStreams()
		require.False(t, grants("previous:1", 11, 1))
		require.True(t, grants("next:1", 11, 9))
	})
}
