// Package datadir locks the data directory of an elector, and writes small files durably. Electors
// share it with the code that founds, checks and repairs their directories.
package datadir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/base/osfile"
)

// The files that every data directory has.
const (
	LockFile     = "LOCK"
	IdentityFile = "identity" // written by election.OpenFolder
)

// ErrInUse is election.ErrFolderInUse.
var ErrInUse = errors.New("election: data directory is in use")

// A Lock holds a data directory until Close or the end of the process.
type Lock struct{ file *os.File }

// Close unlocks the directory. It may be called again.
func (l *Lock) Close() error {
	file := l.file
	if file == nil {
		return nil
	}
	l.file = nil
	// Closing the file alone would leave it locked by a forked child.
	return errors.Join(osfile.Unlock(file), file.Close())
}

// TryLock takes the data directory dir, without reading or writing its identity. The error wraps
// ErrInUse if it is locked.
func TryLock(dir string) (*Lock, error) {
	path := filepath.Join(dir, LockFile)
	lock, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("election: open lock file of data directory: %w", err)
	}
	if err := osfile.TryLock(lock); err != nil {
		holder := "unknown"
		var b [32]byte
		if n, _ := lock.ReadAt(b[:], 0); n > 0 {
			holder = strings.TrimSpace(string(b[:n]))
		}
		_ = lock.Close()
		if errors.Is(err, osfile.ErrLocked) {
			return nil, fmt.Errorf("%w: %s is held by process %s, this is process %d", ErrInUse, path, holder, os.Getpid())
		}
		return nil, fmt.Errorf("election: lock %s: %w", path, err)
	}
	held := &Lock{lock}
	pid := fmt.Appendf(nil, "%d\n", os.Getpid())
	if err := errors.Join(lock.Truncate(0), writeAt(lock, pid)); err != nil {
		_ = held.Close()
		return nil, fmt.Errorf("election: write lock file of data directory: %w", err)
	}
	return held, nil
}

func writeAt(f *os.File, b []byte) error {
	_, err := f.WriteAt(b, 0)
	return err
}

// WriteFile replaces the file at path atomically. After a crash the file has either the old
// content or the new; once it has returned nil, the new.
func WriteFile(path string, data []byte) error {
	if err := osfile.Replace(path, osfile.ReplaceOptions{}, osfile.Content(data)); err != nil {
		return fmt.Errorf("election: write %s: %w", path, err)
	}
	return nil
}

// IsNew reports whether dir has never been a data directory, so that a Raft elector would
// bootstrap.
func IsNew(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, IdentityFile))
	return errors.Is(err, fs.ErrNotExist)
}

// DeriveID returns the id of a master that is known only by its address. It is the same on every
// master.
func DeriveID(address string) string {
	sum := sha256.Sum256([]byte(address))
	return "m-" + hex.EncodeToString(sum[:6])
}
