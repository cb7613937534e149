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

// An applyResult is the result of applying an entry. The proposer's future carries it.
type applyResult struct {
	result any
	term   uint64 // the Raft term of the entry
	err    error
}

// An fsm passes committed entries and snapshots to the state machine. After one of them fails, it
// applies nothing more and takes no snapshot, so the state never skips an entry.
type fsm struct {
	sm              election.StateMachine
	fatal           func(error)
	onConfiguration func(index uint64, in func(id string) bool) // called for each committed configuration
	log             *logCache                                   // resolves placeholders
	sizes           *logSizes
	requestSnapshot func() bool    // reports false if the library is not running
	setTrailingLogs func(n uint64) // sets how many entries stay behind the next snapshot
	applied         atomic.Uint64
	stopped         bool // owned by the goroutine that applies
}

func (f *fsm) Apply(l *hraft.Log) any {
	if f.stopped {
		return applyResult{err: errStopped}
	}
	var result any
	whole, err := f.log.resolve(l)
	if err == nil {
		err = verifyEntries(whole)
	}
	if err == nil {
		result, err = f.sm.Apply(l.Index, whole.Data)
	}
	if err != nil {
		f.stopped = true
		err = fmt.Errorf("raft: apply entry %d: %w", l.Index, err)
		f.fatal(err)
		return applyResult{err: err}
	}
	f.applied.Store(l.Index)
	if f.sizes.add(l.Index, len(whole.Data)) && f.requestSnapshot() {
		f.sizes.sinceSnapshot = 0
	}
	return applyResult{result: result, term: l.Term}
}

// StoreConfiguration implements the library's ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, c hraft.Configuration) {
	f.onConfiguration(index, func(id string) bool {
		return slices.ContainsFunc(c.Servers, func(s hraft.Server) bool { return string(s.ID) == id })
	})
}

func (f *fsm) Snapshot() (hraft.FSMSnapshot, error) {
	if f.stopped {
		return nil, errStopped
	}
	s, err := f.sm.Snapshot()
	if err != nil {
		return nil, err
	}
	f.sizes.sinceSnapshot = 0
	f.setTrailingLogs(f.sizes.trailingEntries(f.applied.Load()))
	return fsmSnapshot{s, &f.sizes.snapshotBytes}, nil
}

func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	if f.stopped { // the library tries an older snapshot, after which the log may have a gap
		return errStopped
	}
	counted := &countingReader{Reader: r}
	err := f.sm.Restore(counted)
	if err == nil {
		err = discardUnmatchedLog(f.log, r)
	}
	f.sizes.sinceSnapshot = 0
	f.sizes.snapshotBytes.Store(counted.bytes)
	if err != nil {
		f.stopped = true
		err = fmt.Errorf("raft: restore the snapshot: %w", err)
		f.fatal(err)
	}
	return err
}

type fsmSnapshot struct {
	s    election.Snapshot
	size *atomic.Int64 // receives the snapshot's size, unless it is nil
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
