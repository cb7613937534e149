package election

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// A standaloneStore keeps the log of a standalone elector. Its methods are called from one goroutine at a time.
type standaloneStore interface {
	// load restores the snapshot of entry base, if there is one, and replays the entries after it up to last.
	load(sm StateMachine) (base, last uint64, err error)
	// append makes entries durable, the first at index. All of them or none.
	append(index uint64, entries [][]byte) error
	// snapshot makes snap, taken after index was applied, durable. Unlike the others it may be called beside append.
	snapshot(index uint64, snap Snapshot, cancelled <-chan struct{}) error
	// compact drops the entries up to index, which a snapshot covers.
	compact(index uint64) error
	close() error
}

// A memoryStore forgets: the state machine is the only copy.
type memoryStore struct{}

func (memoryStore) load(StateMachine) (base, last uint64, err error) { return 0, 0, nil }
func (memoryStore) append(uint64, [][]byte) error                    { return nil }
func (memoryStore) snapshot(uint64, Snapshot, <-chan struct{}) error { return nil }
func (memoryStore) compact(uint64) error                             { return nil }
func (memoryStore) close() error                                     { return nil }

const (
	standaloneFile = "standalone.db"
	snapshotFile   = "standalone.snapshot"
	entriesBucket  = "entries"
	metaBucket     = "meta"
)

var lastKey = []byte("last")

// castagnoli is made when it is first used: a program that embeds a slave is started once more for each task.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// A boltStore keeps entries in a bbolt file, each with a checksum, and the snapshot in a file of its own: bbolt has one writer, and
// appends must not wait for a snapshot.
type boltStore struct {
	folder *Folder
	db     *boltfile.DB
}

// createLog creates the log of a new data directory. It runs before the identity is written, so a
// directory that has an identity and no log has lost the log.
func createLog(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, datadir.IdentityFile)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("election: create data directory: %w", err)
	}
	if err := boltfile.Create(filepath.Join(dir, standaloneFile), entriesBucket, metaBucket); err != nil {
		return fmt.Errorf("election: %w", err)
	}
	return nil
}

// openLog opens the log in dir with boltfile.Open or boltfile.OpenReadOnly.
func openLog(dir string, open func(string, ...string) (*boltfile.DB, error)) (*boltfile.DB, error) {
	path := filepath.Join(dir, standaloneFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("election: %w", integrity.Damaged(path, "it is missing"))
	}
	db, err := open(path, entriesBucket, metaBucket)
	if err != nil {
		return nil, fmt.Errorf("election: %w", err)
	}
	return db, nil
}

// VerifyStandalone checks every file in the data directory of a standalone elector that is not
// running, and changes none of them. It returns the index of the last entry. An error about the
// content of a file wraps ErrDamaged and names the file.
func VerifyStandalone(dir string) (last uint64, err error) {
	id, err := ReadIdentity(dir)
	if err != nil {
		return 0, err
	}
	if id.Elector != "standalone" {
		return 0, fmt.Errorf("%w: %s belongs to the elector %q", ErrFolderForeign, dir, id.Elector)
	}
	db, err := openLog(dir, boltfile.OpenReadOnly)
	if errors.Is(err, boltfile.ErrLocked) {
		return 0, fmt.Errorf("%w: %w", ErrFolderInUse, err)
	}
	if err != nil {
		return 0, err
	}
	defer db.Close()
	_, last, err = (&boltStore{folder: &Folder{Dir: dir}, db: db}).load(discardState{})
	return last, err
}

// discardState accepts any snapshot and any entry.
type discardState struct{ StateMachine }

func (discardState) Apply(uint64, []byte) (any, error) { return nil, nil }
func (discardState) Restore(io.Reader) error           { return nil }

func (s *boltStore) close() error { return errors.Join(s.db.Close(), s.folder.Close()) }

func (s *boltStore) load(sm StateMachine) (base, last uint64, err error) {
	base, err = restoreSnapshot(s.snapshotPath(), sm)
	if err != nil {
		return 0, 0, err
	}
	if last, err = s.lastIndex(base); err != nil {
		return 0, 0, fmt.Errorf("election: %w", err)
	}
	for index := base + 1; index <= last; index++ {
		entry, err := s.entry(index)
		if err != nil {
			return 0, 0, fmt.Errorf("election: %w", err)
		}
		if _, err := sm.Apply(index, entry); err != nil {
			return 0, 0, fmt.Errorf("election: %s: apply entry %d: %w", s.db.Path(), index, err)
		}
	}
	return base, last, nil
}

// lastIndex returns the index of the last entry, which must not be before base, the snapshot's.
func (s *boltStore) lastIndex(base uint64) (last uint64, err error) {
	err = s.db.View(func(tx *boltfile.Tx) error {
		if b := tx.Get(metaBucket, lastKey); len(b) == 8 {
			last = binary.BigEndian.Uint64(b)
		}
		if last < base {
			return integrity.Damaged(s.db.Path(), "it ends at entry %d but the snapshot holds entry %d: it may have been replaced by an older copy", last, base)
		}
		if k := tx.Last(entriesBucket); k != nil && !bytes.Equal(k, indexKey(last)) {
			return integrity.Damaged(s.db.Path(), "its last entry is %#x and should be %#x", k, last)
		}
		return nil
	})
	return last, err
}

// entry returns a verified copy of an entry.
func (s *boltStore) entry(index uint64) (entry []byte, err error) {
	err = s.db.View(func(tx *boltfile.Tx) error {
		v := bytes.Clone(tx.Get(entriesBucket, indexKey(index)))
		if v == nil {
			return integrity.Damaged(s.db.Path(), "entry %d is missing, and %s does not cover it", index, snapshotFile)
		}
		if len(v) < 4 || integrity.Checksum(v[4:]) != binary.BigEndian.Uint32(v) {
			return integrity.Damaged(s.db.Path(), "the checksum of entry %d does not match", index)
		}
		entry = v[4:]
		return nil
	})
	return entry, err
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func (s *boltStore) append(index uint64, entries [][]byte) error {
	err := s.db.Update(func(tx *boltfile.Tx) error {
		for _, e := range entries {
			v := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(e)), integrity.Checksum(e))
			if err := tx.Append(entriesBucket, indexKey(index), append(v, e...)); err != nil {
				return err
			}
			index++
		}
		return tx.Put(metaBucket, lastKey, indexKey(index-1))
	})
	if err != nil {
		return fmt.Errorf("election: append to %s: %w", s.db.Path(), err)
	}
	return nil
}

func (s *boltStore) snapshotPath() string { return filepath.Join(s.folder.Dir, snapshotFile) }

func (s *boltStore) snapshot(index uint64, snap Snapshot, cancelled <-chan struct{}) error {
	return writeSnapshot(s.snapshotPath(), index, snap, cancelled)
}

// compactBatch bounds how long one compaction transaction holds up appends.
const compactBatch = 4096

func (s *boltStore) compact(index uint64) error {
	for more := true; more; {
		err := s.db.Update(func(tx *boltfile.Tx) error {
			deleted, err := tx.DeleteRange(entriesBucket, nil, indexKey(index), compactBatch)
			more = deleted == compactBatch
			return err
		})
		if err != nil {
			return fmt.Errorf("election: compact %s: %w", s.db.Path(), err)
		}
	}
	return nil
}

// removeStale deletes what a crash in the middle of a snapshot left behind.
func (s *boltStore) removeStale() { _ = os.Remove(s.snapshotPath() + ".tmp") }
