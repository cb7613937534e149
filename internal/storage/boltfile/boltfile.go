// Package boltfile is a bbolt database that detects damage.
//
// bbolt checksums only its meta pages, and panics on a file that is cut short. This package checks
// the structure of a file before bbolt sees it, and stores a digest of all keys and values with
// every transaction. Open therefore either yields exactly what was last committed or returns an
// error that wraps integrity.ErrDamaged.
//
// The digest has a bucket of its own. A file that a release without it wrote last gets only the
// structural check, and a new digest with its next transaction.
package boltfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// ErrLocked is wrapped by the error of opening a file that another process has open.
var ErrLocked = errors.New("another process has it open")

const lockTimeout = time.Second

// A DB is an open file with a fixed set of buckets. Its methods are safe for concurrent use.
type DB struct {
	path    string
	buckets []string
	sealed  bool
	broken  atomic.Pointer[error] // set once bbolt has panicked

	writing sync.Mutex // held by Update
	digest  uint64     // guarded by writing

	bolt *bbolt.DB
	file *os.File
}

// Open checks and opens the file at path for reading and writing, and creates it if it is missing.
// It changes nothing in an existing file. It waits one second for another process to close it.
func Open(path string, buckets ...string) (*DB, error) {
	if err := Create(path, buckets...); err != nil {
		return nil, err
	}
	return open(path, os.O_RDWR, buckets)
}

// OpenReadOnly is Open for a file that must exist and is only read.
func OpenReadOnly(path string, buckets ...string) (*DB, error) {
	return open(path, os.O_RDONLY, buckets)
}

// Create makes an empty database at path unless a file is there. The file appears complete or not
// at all, so an empty file is always the result of damage.
func Create(path string, buckets ...string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if target, err := os.Readlink(path); err == nil { // a dangling link; Stat has ruled out a loop
		if !filepath.IsAbs(target) {
			target = filepath.Dir(path) + "/" + target
		}
		return Create(target, buckets...)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	defer os.Remove(f.Name())
	db := &DB{path: path, buckets: buckets}
	if err := db.attach(f, false); err != nil {
		return err
	}
	if err := errors.Join(db.Update(func(*Tx) error { return nil }), db.Close()); err != nil {
		return err
	}
	// A link never replaces a file that another process has just created. Not all file systems have links.
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		if err := osfile.Rename(f.Name(), path); err != nil {
			return err
		}
	}
	return osfile.SyncDir(filepath.Dir(path))
}

func open(path string, flag int, buckets []string) (*DB, error) {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	db := &DB{path: path, buckets: buckets}
	err = lock(f, flag == os.O_RDONLY)
	if err == nil {
		err = db.check(f)
	}
	if err != nil {
		_ = osfile.Unlock(f)
		return nil, errors.Join(err, f.Close())
	}
	if err := db.attach(f, flag == os.O_RDONLY); err != nil {
		return nil, err
	}
	return db, nil
}

// lock keeps writers out while the file is checked, before bbolt takes its own lock.
func lock(f *os.File, shared bool) error {
	tryLock := osfile.TryLock
	if shared {
		tryLock = osfile.TryLockShared
	}
	for began := time.Now(); time.Since(began) < lockTimeout; time.Sleep(50 * time.Millisecond) {
		if err := tryLock(f); err == nil {
			return nil
		} else if !errors.Is(err, osfile.ErrLocked) {
			return fmt.Errorf("lock %s: %w", f.Name(), err)
		}
	}
	return fmt.Errorf("%s: %w", f.Name(), ErrLocked)
}

func (db *DB) check(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return integrity.Damaged(db.path, "it is empty")
	}
	found, err := scan(f, info.Size())
	if err == nil {
		db.digest = found.digest
		db.sealed, err = found.verify(db.buckets)
	}
	switch {
	case err == nil, errors.As(err, new(readError)):
		return err
	case errors.As(err, new(foreignError)):
		return fmt.Errorf("%s is %w, or it is a database of something else: %w", db.path, integrity.ErrDamaged, err)
	}
	return integrity.Damaged(db.path, "%v", err)
}

// attach hands f to bbolt, which closes it on failure.
func (db *DB) attach(f *os.File, readOnly bool) (err error) {
	db.file = f
	db.bolt, err = bbolt.Open(f.Name(), 0o600, &bbolt.Options{
		Timeout: lockTimeout, ReadOnly: readOnly, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil },
	})
	if err != nil {
		return fmt.Errorf("open %s: %w", db.path, err)
	}
	return nil
}

// Path returns the path that the file was opened with.
func (db *DB) Path() string { return db.path }

// Sealed reports whether the file had a current digest when it was opened.
func (db *DB) Sealed() bool { return db.sealed }

// Close closes the file. Later transactions fail.
func (db *DB) Close() error {
	if db.broken.Load() != nil { // bbolt may still hold its locks, so its memory map is abandoned
		_ = osfile.Unlock(db.file)
		return db.file.Close()
	}
	if db.bolt.IsReadOnly() { // bbolt unlocks only a writable file
		_ = osfile.Unlock(db.file)
	}
	return db.bolt.Close()
}

// View runs f in a read-only transaction.
func (db *DB) View(f func(*Tx) error) error { return db.transact(false, f) }

// Update runs f in a transaction and makes it durable unless f returns an error.
func (db *DB) Update(f func(*Tx) error) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	return db.transact(true, func(tx *Tx) error {
		tx.digest = db.digest
		for _, name := range db.buckets {
			if _, err := tx.bolt.CreateBucketIfNotExists([]byte(name)); err != nil {
				return err
			}
		}
		if err := f(tx); err != nil {
			return err
		}
		seal, err := tx.bolt.CreateBucketIfNotExists([]byte(sealBucket))
		if err == nil {
			err = seal.Put([]byte(sealKey), encodeSeal(uint64(tx.bolt.ID()), tx.digest))
		}
		if err == nil {
			err = tx.bolt.Commit()
		}
		if err == nil {
			db.digest = tx.digest
		}
		return err
	})
}

// transact turns the panics and memory faults of a file that is damaged while it is open into an
// error, which every later transaction returns too.
func (db *DB) transact(writable bool, f func(*Tx) error) (err error) {
	if broken := db.broken.Load(); broken != nil {
		return *broken
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			broken := integrity.Damaged(db.path, "it changed while it was open: %v", p)
			db.broken.Store(&broken)
			err = broken
		}
	}()
	tx, err := db.bolt.Begin(writable)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // fails only after a commit
	return f(&Tx{bolt: tx})
}
