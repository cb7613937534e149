package raft

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"runtime/debug"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// minPrefetch is the size from which an entry is worth a second search of the file.
const minPrefetch = 8 << 10

var errNotFound = raftboltdb.ErrKeyNotFound // the library compares its text

// A boltStore keeps the log, the term and the vote in raft.db with hashicorp/raft-boltdb, and adds
// the detection of damage that the library lacks. The file is verified before the library sees it,
// each entry is compared with its checksum when it is read, and each write is sealed;
// see bolt_inventory.go.
type boltStore struct {
	path string

	mu        sync.RWMutex // held exclusively to write
	lib       *raftboltdb.BoltStore
	file      *os.File // the library's
	inventory *inventory

	panicked sync.Once
	broken   chan struct{} // closed once the library has panicked; it may hold its locks for ever

	appendBuffer []byte // empty; StoreLogs reuses its capacity under mu
}

func openBolt(path string) (*boltStore, error) {
	if err := boltfile.Create(path, logsBucket, stableBucket); err != nil {
		return nil, err
	}
	found, err := readInventory(path)
	if err != nil {
		return nil, err
	}
	s, err := attachBolt(path, found)
	if err != nil {
		return nil, err
	}
	if err = s.seal(); err == nil {
		err = s.shrink(math.MaxInt64)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// attachBolt hands a new or verified file to the library.
func attachBolt(path string, found *inventory) (s *boltStore, err error) {
	s = &boltStore{path: path, inventory: found, broken: make(chan struct{})}
	s.lib, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{
		Timeout: time.Second, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
			s.file, err = os.OpenFile(name, flag, mode)
			return s.file, err
		},
	}})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return s, nil
}

// callLibrary runs f, which uses the library. It turns the panics and memory faults of a file that
// is damaged while it is open into an error, which every later call returns too.
func (s *boltStore) callLibrary(f func() error) (err error) {
	if s.isBroken() {
		return integrity.Damaged(s.path, "it changed while it was open")
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			s.panicked.Do(func() { close(s.broken) })
			err = integrity.Damaged(s.path, "it changed while it was open: %v", p)
		}
	}()
	return f()
}

func (s *boltStore) isBroken() bool {
	select {
	case <-s.broken:
		return true
	default:
		return false
	}
}

// write runs f, which commits one transaction and updates the inventory, and seals the file.
func (s *boltStore) write(f func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.callLibrary(f); err != nil {
		return err
	}
	return s.seal()
}

// seal stores the digest of the inventory, in a transaction of its own.
func (s *boltStore) seal() error {
	last, err := boltfile.LastTransaction(s.file)
	if err != nil {
		return err
	}
	return s.callLibrary(func() error { return s.lib.Set([]byte(sealKey), s.inventory.seal(last+1)) })
}

// FirstIndex implements hraft.LogStore, as do the methods below.
func (s *boltStore) FirstIndex() (uint64, error) {
	return s.boundaryIndex((*raftboltdb.BoltStore).FirstIndex)
}
func (s *boltStore) LastIndex() (uint64, error) {
	return s.boundaryIndex((*raftboltdb.BoltStore).LastIndex)
}

func (s *boltStore) boundaryIndex(find func(*raftboltdb.BoltStore) (uint64, error)) (index uint64, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	err = s.callLibrary(func() error {
		index, err = find(s.lib)
		return err
	})
	if err == nil && len(s.inventory.entries) > 0 && !s.inventory.has(index) {
		return 0, integrity.Damaged(s.path, "it ends at entry %d, which was never stored", index)
	}
	return index, err
}

func (s *boltStore) GetLog(index uint64, l *hraft.Log) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.getLog(index, l)
}

func (s *boltStore) getLog(index uint64, l *hraft.Log) error {
	want, stored := s.inventory.entries[index]
	if !stored {
		return hraft.ErrLogNotFound
	}
	*l = hraft.Log{}
	return s.callLibrary(func() error {
		s.prefetch(index)
		err := s.lib.GetLog(index, l)
		switch {
		case errors.Is(err, bolterrors.ErrDatabaseNotOpen):
			return err
		case err != nil:
			return integrity.Damaged(s.path, "entry %d cannot be read: %v", index, err)
		case summarize(l) != want:
			return integrity.Damaged(s.path, "the checksum of entry %d does not match", index)
		}
		return nil
	})
}

// prefetch prepares the library's read of a large entry. The log may be as large as a snapshot, and
// so larger than the page cache. A start replays all of it, and so may a follower that was away.
func (s *boltStore) prefetch(index uint64) {
	db := databaseOf(s.lib)
	if db == nil || s.inventory.entries[index].size < minPrefetch {
		return
	}
	_ = db.View(func(tx *bbolt.Tx) error { // the read that follows reports any error
		boltfile.Prefetch(tx.Bucket([]byte(logsBucket)).Get(uint64Bytes(index)))
		return nil
	})
}

// databaseOf returns the database that the library keeps private, or nil if a later version has it
// elsewhere.
func databaseOf(lib *raftboltdb.BoltStore) *bbolt.DB {
	field := reflect.ValueOf(lib).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bbolt.DB]() {
		return nil
	}
	return (*bbolt.DB)(field.UnsafePointer())
}

func (s *boltStore) DeleteRange(first, last uint64) error {
	if err := s.deleteRange(first, last); err != nil {
		return err
	}
	return s.shrink(shrinkTimeInUse)
}

func (s *boltStore) deleteRange(first, last uint64) error {
	return s.write(func() error {
		if err := s.lib.DeleteRange(first, last); err != nil {
			return err
		}
		for index := range s.inventory.entries {
			if first <= index && index <= last {
				s.inventory.remove(index)
			}
		}
		return nil
	})
}

// Set implements hraft.StableStore, as do the methods below.
func (s *boltStore) Set(key, value []byte) error {
	value = append([]byte{}, value...)
	return s.write(func() error {
		if err := s.lib.Set(key, value); err != nil {
			return err
		}
		s.inventory.values[string(key)] = value
		return nil
	})
}

// Get answers from the inventory, which cannot have changed since it was verified.
func (s *boltStore) Get(key []byte) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, found := s.inventory.values[string(key)]
	if !found {
		return nil, errNotFound
	}
	return bytes.Clone(value), nil
}

func (s *boltStore) SetUint64(key []byte, n uint64) error { return s.Set(key, uint64Bytes(n)) }

func (s *boltStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return parseUint64(s.path, value)
}

// Close closes the file. After a panic the library's memory map is abandoned.
func (s *boltStore) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isBroken() {
		_ = osfile.Unlock(s.file)
		return s.file.Close()
	}
	return s.lib.Close()
}
