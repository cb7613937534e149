package raft

import (
	"sync/atomic"

	hraft "github.com/hashicorp/raft"
)

// An aheadStore lets a leader send entries to the followers while its own disk still writes them, so that a commit takes the longer of the two and
// not their sum. The library, which is told at once that they are written, counts the leader among those who hold them; so it must not hear
// that a follower does until the leader's disk has them, too: see written, which transport.AppendEntries asks. All who confirm are asked for, hence
// an entry that is committed is on as many disks as ever.
//
// That needs another's vote for each commit: a master that is alone, and whoever changes the configuration, waits for its disk. Whatever else
// uses the store waits for the write that is under way; a leader that is deposed does before anything else, since it writes down the new term.
type aheadStore struct {
	*watchedStore
	shares func() bool // this master leads, and others have votes as well
	under  atomic.Pointer[writing]
}

// A writing is the one write that is under way, or was.
type writing struct {
	first uint64 // index of its first entry
	done  chan struct{}
}

// wait returns when nothing is under way.
func (s *aheadStore) wait() {
	if w := s.under.Load(); w != nil {
		<-w.done
	}
}

// written returns when the entries up to index, which were handed to StoreLogs before, are on the disk, or the error for which they never will be.
func (s *aheadStore) written(index uint64) error {
	if w := s.under.Load(); w != nil && index >= w.first {
		<-w.done
	}
	return s.broken()
}

// StoreLogs implements hraft.LogStore, as those below.
func (s *aheadStore) StoreLogs(l []*hraft.Log) error {
	s.wait()
	if len(l) == 0 || configures(l) || !s.shares() {
		return s.watchedStore.StoreLogs(l)
	}
	if err := s.broken(); err != nil {
		return err
	}
	w := &writing{first: l[0].Index, done: make(chan struct{})}
	s.under.Store(w)
	go func() {
		defer close(w.done)
		_ = s.watchedStore.StoreLogs(l) // an error ends Run, and written tells it
	}()
	return nil
}

func (s *aheadStore) StoreLog(l *hraft.Log) error { return s.StoreLogs([]*hraft.Log{l}) }

func (s *aheadStore) GetLog(index uint64, l *hraft.Log) error {
	if w := s.under.Load(); w != nil && index >= w.first {
		<-w.done
	}
	return s.watchedStore.GetLog(index, l)
}

func (s *aheadStore) FirstIndex() (uint64, error) {
	s.wait()
	return s.watchedStore.FirstIndex()
}

func (s *aheadStore) LastIndex() (uint64, error) {
	s.wait()
	return s.watchedStore.LastIndex()
}

func (s *aheadStore) DeleteRange(first, last uint64) error {
	s.wait()
	return s.watchedStore.DeleteRange(first, last)
}

// Set implements hraft.StableStore, as SetUint64.
func (s *aheadStore) Set(k, v []byte) error {
	s.wait()
	return s.watchedStore.Set(k, v)
}

func (s *aheadStore) SetUint64(k []byte, v uint64) error {
	s.wait()
	return s.watchedStore.SetUint64(k, v)
}

// Close waits for what is under way.
func (s *aheadStore) Close() error {
	s.wait()
	return s.watchedStore.Close()
}
