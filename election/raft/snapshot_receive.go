package raft

import (
	"errors"
	"io"
	"strconv"

	hraft "github.com/hashicorp/raft"
)

// This file adds the rules of Raft that the library's follower lacks where its log meets a snapshot
// (figures 2 and 13 of the paper). The library still checks each request's term, and decides on its
// success.

// alignEntries prepares a leader's request for the library.
//
// The library looks for the previous entry in its log alone. So it rejects the repeat of the first
// request after a snapshot, and gets that snapshot again for ever. Entries that the snapshot covers
// are therefore removed, with the check. That is safe because they are committed: every leader that
// the library accepts has the same ones.
func (t *transport) alignEntries(req *hraft.AppendEntriesRequest) {
	// Beyond the request, the log may have entries of a deposed leader.
	last := req.PrevLogEntry + uint64(len(req.Entries))
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, last)

	if req.PrevLogEntry > t.snapshots.highest.Load() { // spares most requests the slow look-up
		return
	}
	snapshot := lastSnapshotOf(t.library.Load())
	if req.PrevLogEntry > snapshot.Index {
		return
	}

	covered := min(last, snapshot.Index) - req.PrevLogEntry
	term := req.PrevLogTerm
	if covered > 0 {
		term = req.Entries[covered-1].Term
	}
	endsEarlier := last < snapshot.Index && term < snapshot.Term
	if term != snapshot.Term && !endsEarlier { // the leader has lost committed entries; see Config.Recover
		return
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0
	req.Entries = req.Entries[covered:]
}

// lastSnapshotOf returns the last entry that the library's snapshot covers.
func lastSnapshotOf(r *hraft.Raft) (last position) {
	stats := r.Stats()
	last.Term, _ = strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	last.Index, _ = strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	return last
}

// receiveSnapshot passes a snapshot to the library unless this node has its last entry already, as
// after a lost answer. The library would go back to the snapshot's state and members.
func (t *transport) receiveSnapshot(rpc hraft.RPC, req *hraft.InstallSnapshotRequest) {
	probe := &hraft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term, PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm}
	t.alignEntries(probe)
	answered := make(chan hraft.RPCResponse, 1)
	t.enqueue(hraft.RPC{Command: probe, RespChan: answered})

	select {
	case <-t.stop:
	case answer := <-answered:
		resp, ok := answer.Response.(*hraft.AppendEntriesResponse)
		if !ok || !resp.Success {
			t.enqueue(rpc)
			return
		}
		_, err := io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(&hraft.InstallSnapshotResponse{RPCHeader: resp.RPCHeader, Term: resp.Term, Success: true}, err)
	}
}

// discardUnmatchedLog deletes the entries that a restored snapshot covers, unless the log leads up to
// it. They may be a deposed leader's, and this node would replicate them as committed once it leads.
//
// Later entries stay, because the library remembers where its log ends. The next append replaces them.
func discardUnmatchedLog(log hraft.LogStore, restored io.ReadCloser) error {
	if wrapper, ok := restored.(hraft.ReadCloserWrapper); ok {
		restored = wrapper.WrappedReadCloser()
	}
	snapshot, ok := restored.(openedSnapshot)
	if !ok {
		return nil
	}

	var entry hraft.Log
	err := log.GetLog(snapshot.last.Index, &entry)
	differs := err == nil && entry.Term != snapshot.last.Term
	if !differs && !errors.Is(err, hraft.ErrLogNotFound) {
		return err
	}

	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > snapshot.last.Index {
		return err
	}
	return log.DeleteRange(first, snapshot.last.Index)
}
