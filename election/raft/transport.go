package raft

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
)

var errStalled = errors.New("raft: heartbeat withheld because this master's disk is not responding")

// A transport wraps the library's transport with these rules:
//
//   - A request reaches only the master whose ID it is meant for; see peerTarget.
//   - A leader whose disk hangs sends nothing, so that another master takes over.
//   - A request or response whose term is implausibly far ahead is refused, and so is an entry
//     with a wrong checksum.
//   - A follower's acknowledgement waits for the leader's own disk; see asyncStore.
//   - The rollback guard records the progress that peers confirm.
//   - A large request goes in parts; see append_parts.go.
//   - A snapshot that has timed out gets longer; see snapshot_send.go.
//   - A request that overlaps this node's snapshot is accepted; see snapshot_receive.go.
//   - A candidate that became a voter while this node was away can get its vote.
//   - A node that abstains takes no part in elections; see empty_start.go.
//
// Embedding keeps the library's optional interfaces, above all WithPreVote.
type transport struct {
	*hraft.NetworkTransport
	consume              chan hraft.RPC
	library              *atomic.Pointer[hraft.Raft] // nil until it has started
	startTerm            uint64                      // this node's term until then
	substituteCandidates bool                        // enables substituteCandidateID
	mayShorten           bool                        // see appendInParts
	links                sync.Map                    // *followerLink by hraft.ServerID
	log                  *logCache                   // resolves placeholders
	snapshots            *snapshotStore
	votes                *voteStore
	maxJump              uint64
	handshaker           *handshaker
	waitDurable          func(index uint64) error // see asyncStore.waitDurable
	fatal                func(error)
	stalled              atomic.Bool // the disk hangs
	health               followerHealth
	failedPreVotes       sync.Map        // failedPreVote by hraft.ServerID
	preVoteWait          time.Duration   // the longest round of pre-votes
	closing              <-chan struct{} // closed with the stream

	stop     chan struct{}
	stopOnce sync.Once
	done     sync.WaitGroup
}

var (
	_ hraft.Transport   = (*transport)(nil)
	_ hraft.WithPreVote = (*transport)(nil)
	_ hraft.WithClose   = (*transport)(nil)
)

// start begins to pass requests to the library, until Close. t.library must be set: a repeated
// snapshot that got past alignEntries would undo later changes of the members.
func (t *transport) start() { t.done.Go(t.forwardRequests) }

// forwardRequests passes the requests that admitRequest accepts to the library.
func (t *transport) forwardRequests() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if t.admitRequest(rpc) {
				t.forward(rpc)
			}
		case <-t.stop:
			return
		}
	}
}

func (t *transport) forward(rpc hraft.RPC) {
	switch req := rpc.Command.(type) {
	case *hraft.InstallSnapshotRequest:
		t.done.Go(func() { t.receiveSnapshot(rpc, req) })
		return
	case *hraft.AppendEntriesRequest:
		t.alignEntries(req)
	case *hraft.TimeoutNowRequest:
		if t.library.Load().State() == hraft.Leader { // a late one; the library would step down to stand again
			rpc.Respond(&hraft.TimeoutNowResponse{}, nil)
			return
		}
	}
	t.noteCandidate(rpc)
	t.substituteCandidateID(rpc)
	t.enqueue(rpc)
}

// enqueue hands a request to the library's main goroutine.
func (t *transport) enqueue(rpc hraft.RPC) {
	select {
	case t.consume <- rpc:
	case <-t.stop:
	}
}

// admitRequest reports whether a request may reach the library. It answers a refused one with the
// reason.
func (t *transport) admitRequest(rpc hraft.RPC) bool {
	var term uint64
	var entries []*hraft.Log
	isElection := true
	switch r := rpc.Command.(type) {
	case *hraft.AppendEntriesRequest:
		term, entries = r.Term, r.Entries
		isElection = false
	case *hraft.RequestVoteRequest:
		term = r.Term
	case *hraft.RequestPreVoteRequest:
		term = r.Term
	case *hraft.InstallSnapshotRequest:
		term = r.Term
		isElection = false
	}
	err := errors.Join(t.checkTerm(term), verifyEntries(entries...)) // the leader sends refused entries again
	if isElection && t.votes.isAbstaining() {
		err = errAbstains
	}
	if err == nil {
		return true
	}
	if rpc.Reader != nil {
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, err)
	return false
}

// checkTerm refuses a term that is more than Config.MaxTermJump ahead. A node without a log accepts
// any term that Seed can draw.
func (t *transport) checkTerm(term uint64) error {
	own, empty := t.startTerm, false
	if r := t.library.Load(); r != nil {
		own, empty = r.CurrentTerm(), r.LastIndex() == 0
	}
	if term <= own || term-own <= t.maxJump || empty && term < 1<<48 {
		return nil
	}
	return fmt.Errorf("raft: refused term %d: this node is at term %d and accepts a jump of at most %d", term, own, t.maxJump)
}

func (t *transport) Consumer() <-chan hraft.RPC { return t.consume }

// SetHeartbeatHandler implements hraft.Transport. The handler runs beside the library's main
// goroutine, so that a follower answers heartbeats while its disk is busy. It takes no lock, and
// would undo a term that the main goroutine is storing. A heartbeat that changes the node's term or
// state therefore goes to the main goroutine.
func (t *transport) SetHeartbeatHandler(handle func(hraft.RPC)) {
	if handle == nil {
		t.NetworkTransport.SetHeartbeatHandler(nil)
		return
	}
	t.NetworkTransport.SetHeartbeatHandler(func(rpc hraft.RPC) {
		if !t.admitRequest(rpc) {
			return
		}
		term, follows := t.followsSender(rpc)
		if !follows || !t.votes.duringTerm(term, func() { handle(rpc) }) {
			t.enqueue(rpc)
		}
	})
}

// followsSender reports whether this node is a follower in the term of a heartbeat.
func (t *transport) followsSender(heartbeat hraft.RPC) (term uint64, follows bool) {
	r := t.library.Load()
	request, ok := heartbeat.Command.(*hraft.AppendEntriesRequest)
	if !ok || r == nil {
		return 0, false
	}
	return request.Term, r.State() == hraft.Follower && r.CurrentTerm() == request.Term
}

// AppendEntriesPipeline refuses, so that every response passes through AppendEntries.
func (t *transport) AppendEntriesPipeline(hraft.ServerID, hraft.ServerAddress) (hraft.AppendPipeline, error) {
	return nil, hraft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements hraft.Transport, as do the methods below. It reports that a follower has
// stored entries only when this node's disk has them too.
func (t *transport) AppendEntries(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) error {
	if len(args.Entries) == 0 {
		return t.appendOnce(id, target, args, resp)
	}
	return t.appendInParts(id, target, args, resp)
}

// appendOnce sends one message.
func (t *transport) appendOnce(id hraft.ServerID, target hraft.ServerAddress, args *hraft.AppendEntriesRequest,
	resp *hraft.AppendEntriesResponse) error {
	if t.stalled.Load() {
		return errStalled
	}
	if err := verifyEntries(args.Entries...); err != nil { // no follower would ever accept it
		t.fatal(fmt.Errorf("raft: send to %s: %w", id, err))
		return err
	}
	isHeartbeat, began := args.PrevLogEntry == 0 && len(args.Entries) == 0, time.Now()
	t.health.recordRequest(id, args.Term)
	if err := t.NetworkTransport.AppendEntries(id, peerTarget(id, target), args, resp); err != nil {
		if isHeartbeat {
			t.health.lag.forget(id, args.Term)
		}
		return err
	}
	t.health.recordResponse(id)
	if isHeartbeat {
		t.health.delay.record(id, args.Term, time.Since(began))
	}
	if err := t.checkTerm(resp.Term); err != nil {
		*resp = hraft.AppendEntriesResponse{}
		return err
	}
	if n := len(args.Entries); n > 0 && resp.Success {
		if err := t.waitDurable(args.Entries[n-1].Index); err != nil {
			*resp = hraft.AppendEntriesResponse{}
			return err
		}
	}
	if resp.Success && !isHeartbeat {
		t.health.snapshots.caughtUp(id) // perhaps under another leader
	}
	progress := position{Term: resp.Term}
	var stored uint64
	if resp.Success {
		stored = args.PrevLogEntry + uint64(len(args.Entries))
		// The follower's log matches this leader's up to here, and its committed part is never
		// undone.
		progress.Index = min(stored, args.LeaderCommitIndex)
	}
	if r := t.library.Load(); r != nil {
		t.health.lag.record(id, args.Term, stored, r.LastIndex())
	}
	t.handshaker.guard.recordPeer(string(id), progress)
	return nil
}

func (t *transport) RequestVote(id hraft.ServerID, target hraft.ServerAddress, args *hraft.RequestVoteRequest,
	resp *hraft.RequestVoteResponse) error {
	if err := t.NetworkTransport.RequestVote(id, peerTarget(id, target), args, resp); err != nil {
		return err
	}
	if err := t.checkTerm(resp.Term); err != nil {
		*resp = hraft.RequestVoteResponse{}
		return err
	}
	t.handshaker.guard.recordPeer(string(id), position{Term: resp.Term})
	return nil
}

func (t *transport) RequestPreVote(id hraft.ServerID, target hraft.ServerAddress, args *hraft.RequestPreVoteRequest,
	resp *hraft.RequestPreVoteResponse) error {
	if t.votes.isAbstaining() {
		return errAbstains
	}
	err := t.NetworkTransport.RequestPreVote(id, peerTarget(id, target), args, resp)
	// An error is logged by the library, which gets it one round late.
	if !resp.Granted && resp.Term <= args.Term && t.awaitWeakerCandidate(id, position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		err = t.NetworkTransport.RequestPreVote(id, peerTarget(id, target), args, resp)
	}
	if err != nil {
		return err
	}
	if err := t.checkTerm(resp.Term); err != nil {
		*resp = hraft.RequestPreVoteResponse{}
		return err
	}
	return nil
}

func (t *transport) TimeoutNow(id hraft.ServerID, target hraft.ServerAddress, args *hraft.TimeoutNowRequest,
	resp *hraft.TimeoutNowResponse) error {
	return t.NetworkTransport.TimeoutNow(id, peerTarget(id, target), args, resp)
}

// Close stops the forwarding, and closes the library's transport and the stream below it.
func (t *transport) Close() error {
	t.stopOnce.Do(func() { close(t.stop) })
	err := t.NetworkTransport.Close()
	t.NetworkTransport.CloseStreams()
	t.done.Wait()
	return err
}

// ioTimeout is the library's deadline for one request.
const ioTimeout = 10 * time.Second
