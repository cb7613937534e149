package raft

import (
	"sync"
	"sync/atomic"

	hraft "github.com/hashicorp/raft"
)

const keyVoteCandidate = "LastVoteCand"

// A voteStore orders the library's writes of its term and its vote.
type voteStore struct {
	hraft.StableStore

	abstains *atomic.Bool // while it is true no vote is stored, not even for this node; may be nil

	// The library stores a vote's term and then its candidate. A crash in between would give the vote
	// to the previous candidate, whatever its log (hashicorp/raft#661). The other order only changes
	// the vote of a term that is over.
	candidateFirst bool
	voteTerm       uint64 // awaits its candidate; owned by the library's main goroutine

	raising sync.RWMutex  // held exclusively to raise term, but not for the write
	term    atomic.Uint64 // the highest that the library has begun to store
}

// SetUint64 implements hraft.StableStore, as does Set.
func (s *voteStore) SetUint64(key []byte, value uint64) error {
	switch {
	case string(key) == keyVoteTerm && s.candidateFirst:
		s.voteTerm = value
		return nil
	case string(key) == keyTerm && value > s.term.Load():
		s.raising.Lock()
		s.term.Store(value)
		s.raising.Unlock()
	}
	return s.StableStore.SetUint64(key, value)
}

func (s *voteStore) Set(key, value []byte) error {
	if string(key) == keyVoteCandidate && s.isAbstaining() {
		return errAbstains
	}
	if err := s.StableStore.Set(key, value); err != nil {
		return err
	}
	if string(key) == keyVoteCandidate && s.candidateFirst {
		return s.StableStore.SetUint64([]byte(keyVoteTerm), s.voteTerm)
	}
	return nil
}

func (s *voteStore) isAbstaining() bool { return s != nil && s.abstains != nil && s.abstains.Load() }

// duringTerm runs f unless the library has begun to leave the term, and keeps it in the term meanwhile.
// A heartbeat that overlapped the change could put the old term back (hashicorp/raft#695).
func (s *voteStore) duringTerm(term uint64, f func()) (ran bool) {
	s.raising.RLock()
	defer s.raising.RUnlock()
	if s.term.Load() != term {
		return false
	}
	f()
	return true
}
