package raft

import (
	"time"

	hraft "github.com/hashicorp/raft"
)

// substituteCandidateID lets the library vote for a candidate that became a voter while this node
// was away. Raft requires that, or the node may never learn of the change, but the library refuses
// a candidate that is not a voter in its configuration. The request therefore gets the ID of a
// voter that it knows. The library uses the ID for that check only, and records its vote by the
// candidate's address.
func (t *transport) substituteCandidateID(rpc hraft.RPC) {
	switch r := rpc.Command.(type) {
	case *hraft.RequestVoteRequest:
		r.ID = t.candidateID(r.ID, position{Term: r.LastLogTerm, Index: r.LastLogIndex})
	case *hraft.RequestPreVoteRequest:
		r.ID = t.candidateID(r.ID, position{Term: r.LastLogTerm, Index: r.LastLogIndex})
	}
}

// candidateID returns the ID under which the library sees a candidate whose log ends at last.
func (t *transport) candidateID(id []byte, last position) []byte {
	r := t.library.Load()
	if r == nil || !t.substituteCandidates || !t.handshaker.isAhead(last) {
		return id
	}
	standIn := id
	for _, s := range latestServers(r) {
		switch {
		case s.Suffrage != hraft.Voter:
		case string(s.ID) == string(id):
			return id
		default:
			standIn = []byte(s.ID)
		}
	}
	return standIn
}

// A failedPreVote is this node's request to a voter that was away or still had a leader.
type failedPreVote struct {
	last  position  // of this node's log
	retry chan bool // gets one value, from the code that removes it from transport.failedPreVotes
}

// awaitWeakerCandidate reports whether the voter id stands with a shorter log before this node's next
// request to it. That voter cannot get this node's vote but would now give its own, so asking it
// again saves an election timeout.
func (t *transport) awaitWeakerCandidate(id hraft.ServerID, last position) bool {
	own := failedPreVote{last, make(chan bool, 1)}
	if earlier, ok := t.failedPreVotes.Swap(id, own); ok {
		earlier.(failedPreVote).retry <- false
	}
	select {
	case retry := <-own.retry:
		return retry
	case <-time.After(t.preVoteWait):
		return false
	case <-t.closing:
		return false
	}
}

// noteCandidate ends awaitWeakerCandidate for the sender of a pre-vote request.
func (t *transport) noteCandidate(rpc hraft.RPC) {
	if r, ok := rpc.Command.(*hraft.RequestPreVoteRequest); ok {
		if v, ok := t.failedPreVotes.LoadAndDelete(hraft.ServerID(r.ID)); ok {
			own := v.(failedPreVote)
			own.retry <- own.last.after(position{Term: r.LastLogTerm, Index: r.LastLogIndex})
		}
	}
}
