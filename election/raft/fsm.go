package raft

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	hraft "github.com/hashicorp/raft"
	"github.com/meros-project/meros/election"
)

var errStopped = errors.New("raft: an earlier entry or snapshot could not be applied")

// An outcome is what applying an entry gave, as the proposer's future carries it.
type outcome struct {
	result any
	term   uint64 // that the entry was appended in
	err    error
}

// An fsm hands committed entries and snapshots to the state machine, until one cannot be applied.
type fsm struct {
	sm      election.StateMachine
	fatal   func(error)
	members func(index uint64, in func(id string) bool) // told each committed configuration
	weight  *weight
	save    func() bool    // asks for a snapshot; false: it is too early
	keep    func(n uint64) // entries behind the snapshot that is being taken
	applied atomic.Uint64
	dead    bool // owned by the goroutine that applies
}

func (f *fsm) Apply(l *hraft.Log) any {
	if f.dead {
		return outcome{err: errStopped}
	}
	var result any
	err := verifyEntries(l)
	if err == nil {
		result, err = f.sm.Apply(l.Index, l.Data)
	}
	if err != nil {
		f.dead = true
		err = fmt.Errorf("raft: apply entry %d: %w", l.Index, err)
		f.fatal(err)
		return outcome{err: err}
	}
	f.applied.Store(l.Index)
	if f.weight.add(l.Index, len(l.Data)) && f.save() {
		f.weight.since = 0
	}
	return outcome{result: result, term: l.Term}
}

// StoreConfiguration implements the library's ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, c hraft.Configuration) {
	f.members(index, func(id string) bool {
		return slices.ContainsFunc(c.Servers, func(s hraft.Server) bool { return string(s.ID) == id })
	})
}

func (f *fsm) Snapshot() (hraft.FSMSnapshot, error) {
	if f.dead {
		return nil, errStopped
	}
	s, err := f.sm.Snapshot()
	if err != nil {
		return nil, err
	}
	f.weight.since = 0
	f.keep(f.weight.trailing(f.applied.Load()))
	return fsmSnapshot{s, &f.weight.state}, nil
}

func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	if f.dead { // the library tries an older snapshot, after which the log may have a gap
		return errStopped
	}
	err := f.sm.Restore(r)
	if err != nil {
		f.dead = true
		err = fmt.Errorf("raft: restore the snapshot: %w", err)
		f.fatal(err)
	}
	return err
}

type fsmSnapshot struct {
	s    election.Snapshot
	size *atomic.Int64 // gets its length; or nil
}

func (s fsmSnapshot) Persist(sink hraft.SnapshotSink) error {
	size, err := s.s.WriteTo(sink)
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if s.size != nil {
		s.size.Store(size)
	}
	return sink.Close()
}

func (s fsmSnapshot) Release() { s.s.Release() }
