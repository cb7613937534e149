package elector

import (
	"sync"
	"time"

	"github.com/meros-project/meros/election"
)

const (
	ttl  = time.Second           // after which a leader of whom nothing is heard is one no more
	rest = 50 * time.Millisecond // between two looks at the store; also for others to take a lease that was given up
)

// A Store is what the masters share. Here it is memory, for masters in one process. With etcd, Consul or a database each method is a transaction, or a
// watch. That only the holder of the lease appends is seen to by the store, and not by anybody's clock.
type Store struct {
	mu      sync.Mutex
	used    bool // it has a seed, or a master has run on it
	seed    seed
	log     []record
	holder  *term // of the lease; nil if nobody leads
	expires time.Time
	changed chan struct{} // closed at each change
}

// A record is an entry, by whom it was proposed, and who waits for its outcome.
type record struct {
	entry []byte
	by    *term
	done  func(uint64, any, error)
}

// NewStore makes an empty store.
func NewStore() *Store { return &Store{changed: make(chan struct{})} }

// take gives the lease to t, together with the entry that opens the reign, if it is free or has expired.
func (s *Store) take(t *term, opening func() []byte, done func(uint64, any, error)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder != nil && time.Now().Before(s.expires) {
		return false
	}
	s.end()
	s.holder, s.expires = t, time.Now().Add(ttl)
	s.change(record{opening(), t, done})
	return true
}

// renew tells whether t has the lease, which then lasts longer.
func (s *Store) renew(t *term) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder != t {
		return false
	}
	s.expires = time.Now().Add(ttl)
	return true
}

// append adds a record if its proposer has the lease.
func (s *Store) append(r record) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder != r.by {
		return false
	}
	s.change(r)
	return true
}

// release gives the lease up if t has it.
func (s *Store) release(t *term) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder == t {
		s.end()
	}
}

// read returns the records after the first n, and what is closed when there are more.
func (s *Store) read(n int) ([]record, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log[n:], s.changed
}

func (s *Store) watch() <-chan struct{} {
	_, changed := s.read(0)
	return changed
}

func (s *Store) leader() (leader election.Peer, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder == nil {
		return leader, false
	}
	return s.holder.e.self, true
}

// end and change are called with the lock.
func (s *Store) end() {
	if s.holder != nil {
		close(s.holder.ended)
		s.holder = nil
		s.change()
	}
}

func (s *Store) change(r ...record) {
	s.log = append(s.log, r...)
	close(s.changed)
	s.changed = make(chan struct{})
}
