package raft

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/base/osfile"
)

// A journaledStore puts a write-ahead journal in front of the bbolt file, which flushes the disk
// twice for each transaction. Entries go to the journal with one flush, and to bbolt in bulk when
// the journal is full. Until then they are also in memory. openStore moves the entries that a crash
// left in the journal to bbolt. journal_format.go describes the file.
type journaledStore struct {
	*boltStore
	writing sync.Mutex // serializes writers

	mu            sync.RWMutex
	recent        []*hraft.Log // in the journal and not in bbolt, with consecutive indexes; guarded by mu
	file          *os.File
	generation    generation
	headerPending bool  // the header of this generation is not written yet
	offset        int64 // of the next record
	buf           []byte
}

// openStore opens or creates the bbolt file at path and the journal beside it.
func openStore(path string) (logStore, error) {
	// The journal is read first, so that nothing is written if either file is damaged.
	journal := filepath.Join(filepath.Dir(path), journalFile)
	g, logs, err := readJournal(journal)
	missing := errors.Is(err, fs.ErrNotExist)
	if err != nil && !missing {
		return nil, err
	}
	bolt, err := openBolt(path)
	if err != nil {
		return nil, err
	}
	s := &journaledStore{boltStore: bolt, generation: g}
	if missing {
		s.generation, err = createJournal(journal)
	} else if len(logs) > 0 {
		err = bolt.StoreLogs(logs)
	}
	if err == nil {
		s.file, err = os.OpenFile(journal, os.O_RDWR, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	s.nextGeneration()
	return s, nil
}

// hasConfiguration reports whether one of the entries is a configuration.
func hasConfiguration(logs []*hraft.Log) bool {
	return slices.ContainsFunc(logs, func(l *hraft.Log) bool { return l.Type == hraft.LogConfiguration })
}

// StoreLogs implements hraft.LogStore.
func (s *journaledStore) StoreLogs(logs []*hraft.Log) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if len(logs) == 0 {
		return nil
	}
	size := int64(recordHead)
	for _, l := range logs {
		size += entryHead + int64(len(l.Data)) + int64(len(l.Extensions))
	}
	follows := len(s.recent) == 0 || logs[0].Index == s.recent[len(s.recent)-1].Index+1
	changes := hasConfiguration(logs) // bbolt always holds the latest configuration
	if !follows {
		if err := s.drain(); err != nil {
			return err
		}
	}
	if changes || s.offset+size+markerBytes > journalBytes {
		return s.drain(logs...)
	}
	b := append(s.buf[:0], make([]byte, recordHead)...)
	for _, l := range logs {
		b = appendEntry(b, l)
	}
	binary.BigEndian.PutUint32(b, uint32(size-recordHead))
	binary.BigEndian.PutUint32(b[4:], s.generation.checksum(s.offset, b[recordHead:]))
	s.buf = b
	if err := s.commitRecord(b); err != nil {
		return err
	}
	s.mu.Lock()
	s.recent = append(s.recent, logs...)
	s.mu.Unlock()
	return nil
}

// commitRecord makes a record durable and then marks it as committed. The marker is not flushed: it
// survives the process at once, and a power cut once the kernel has written it back.
func (s *journaledStore) commitRecord(record []byte) error {
	if err := s.writeHeader(); err != nil {
		return err
	}
	if err := s.writeDurably(record, s.offset); err != nil {
		return err
	}
	s.offset += int64(len(record))
	_, err := s.file.WriteAt(s.generation.marker(s.offset), s.offset)
	return err
}

// writeHeader makes the header of a new generation durable before any record overwrites the
// previous generation, which would otherwise look damaged after a power cut.
func (s *journaledStore) writeHeader() error {
	if !s.headerPending {
		return nil
	}
	if err := s.writeDurably(s.generation.header(), s.generation.headerOffset()); err != nil {
		return err
	}
	s.headerPending = false
	return nil
}

func (s *journaledStore) writeDurably(b []byte, at int64) error {
	if _, err := s.file.WriteAt(b, at); err != nil {
		return err
	}
	return osfile.SyncData(s.file)
}

// nextGeneration begins a new generation. The old one must be in bbolt. A restart replays it again
// until the new header is on the disk.
func (s *journaledStore) nextGeneration() {
	s.generation = generation{number: s.generation.number + 1, salt: rand.Uint64()}
	s.headerPending, s.offset = true, journalBegin
}

// drain moves all entries to bbolt, and stores the next ones in the same transaction.
func (s *journaledStore) drain(next ...*hraft.Log) error {
	if logs := slices.Concat(s.recent, next); len(logs) > 0 {
		if err := s.boltStore.StoreLogs(logs); err != nil {
			return err
		}
	}
	if !s.headerPending {
		s.nextGeneration()
	}
	s.mu.Lock()
	s.recent = nil
	s.mu.Unlock()
	return nil
}

// drainDurably drains the journal and makes sure that no restart replays it, because deleted
// entries must not come back.
func (s *journaledStore) drainDurably() error {
	if err := s.drain(); err != nil {
		return err
	}
	return s.writeHeader()
}

// DeleteRange implements hraft.LogStore.
func (s *journaledStore) DeleteRange(first, last uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.drainDurably(); err != nil {
		return err
	}
	return s.boltStore.DeleteRange(first, last)
}

// StoreLog implements hraft.LogStore, as do the methods below.
func (s *journaledStore) StoreLog(l *hraft.Log) error { return s.StoreLogs([]*hraft.Log{l}) }

func (s *journaledStore) GetLog(index uint64, l *hraft.Log) error {
	s.mu.RLock()
	if n := len(s.recent); n > 0 && index >= s.recent[0].Index && index <= s.recent[n-1].Index {
		*l = *s.recent[index-s.recent[0].Index]
		s.mu.RUnlock()
		return nil
	}
	s.mu.RUnlock()
	return s.boltStore.GetLog(index, l)
}

func (s *journaledStore) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	first, err := s.boltStore.FirstIndex()
	if err == nil && first == 0 && len(s.recent) > 0 {
		first = s.recent[0].Index
	}
	return first, err
}

func (s *journaledStore) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if n := len(s.recent); n > 0 {
		return s.recent[n-1].Index, nil
	}
	return s.boltStore.LastIndex()
}

// Close moves everything to bbolt and closes both files.
func (s *journaledStore) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return errors.Join(s.drainDurably(), s.file.Close(), s.boltStore.Close())
}
