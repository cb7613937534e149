package elector

import (
	"bytes"
	"context"
	"errors"

	"github.com/meros-project/meros/election"
)

var _ election.Restorable = (*Elector)(nil)

// A seed is the restored state that precedes the log. Its index is zero if there is none.
type seed struct {
	index uint64
	state []byte
}

// HasCluster implements election.Restorable.
func (e *Elector) HasCluster(context.Context) (bool, error) {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	return e.s.used, nil
}

// Seed implements election.Restorable.
func (e *Elector) Seed(_ context.Context, index uint64, state election.Snapshot) error {
	var content bytes.Buffer
	if _, err := state.WriteTo(&content); err != nil {
		return err
	}
	e.s.mu.Lock()
	defer e.s.mu.Unlock()
	if e.s.used {
		return errors.New("elector: the store holds a cluster")
	}
	e.s.used = true
	e.s.seed = seed{index, content.Bytes()}
	return nil
}

// open returns the seed, and refuses later ones, which a running master would miss.
func (s *Store) open() seed {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used = true
	return s.seed
}

// restore returns the index after which the log begins.
func (s seed) restore(machine election.StateMachine) (uint64, error) {
	if s.index == 0 {
		return 0, nil
	}
	return s.index, machine.Restore(bytes.NewReader(s.state))
}
