//go:build integration

package storefaults

import (
	"slices"
	"strings"
	"sync"

	"github.com/meros-project/meros/framework/store"
)

// victim is the name of the definition whose commits fail.
const victim = "victim"

// A fault says which calls of a store fail. The zero value is a healthy store.
type fault struct {
	list    error // of the next List
	commit  error // of the next commit that mentions the victim
	applied bool  // that commit is written all the same
	lasting bool  // the following ones fail, too
}

type faultyStore struct {
	store.Store

	mu    sync.Mutex
	fault fault
}

// inject replaces the fault, and returns what was left of the previous one.
func (s *faultyStore) inject(f fault) (left fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left = s.fault
	s.fault = f
	return left
}

func (s *faultyStore) List(prefix string, done func([]store.Entry, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.fault.list
	if err == nil {
		s.Store.List(prefix, done)
		return
	}
	if !s.fault.lasting {
		s.fault = fault{}
	}
	s.inTurn(func() { done(nil, err) })
}

func (s *faultyStore) Commit(changes []store.Change, done func(uint64, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.fault
	hit := slices.ContainsFunc(changes, func(c store.Change) bool { return mentionsVictim(c.Key, c.Value) })
	if f.commit == nil || !hit {
		s.Store.Commit(changes, done)
		return
	}
	if !f.lasting {
		s.fault = fault{}
	}
	if f.applied {
		s.Store.Commit(changes, func(uint64, error) {})
	}
	s.inTurn(func() { done(0, f.commit) })
}

// inTurn calls f as a callback of the store, after those of all earlier calls.
func (s *faultyStore) inTurn(f func()) {
	s.Store.List("none", func([]store.Entry, error) { f() })
}

func (s *faultyStore) holdsVictim() bool {
	all := make(chan []store.Entry, 1)
	s.Store.List("", func(entries []store.Entry, _ error) { all <- entries })
	return slices.ContainsFunc(<-all, func(e store.Entry) bool { return mentionsVictim(e.Key, e.Value) })
}

func mentionsVictim(key string, value []byte) bool {
	return strings.Contains(key+string(value), victim)
}
