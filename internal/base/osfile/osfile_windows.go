package osfile

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// lockedByte is the range that locks cover. Windows enforces locks on reads and writes, so the byte
// lies beyond any content. It is not the last one, which bbolt locks: a handle cannot take an
// exclusive lock twice.
func lockedByte() *windows.Overlapped {
	return &windows.Overlapped{Offset: math.MaxUint32 - 1, OffsetHigh: math.MaxUint32}
}

// TryLock takes an exclusive lock on f, or returns ErrLocked. The lock ends with Unlock or with the
// process. It does not keep others from reading or writing the file.
func TryLock(f *os.File) error { return lock(f, windows.LOCKFILE_EXCLUSIVE_LOCK) }

// TryLockShared is TryLock for a lock that several readers can hold together.
func TryLockShared(f *os.File) error { return lock(f, 0) }

func lock(f *os.File, flags uint32) error {
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, lockedByte())
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// Unlock releases f's lock at once. After closing f, Windows may take its time.
func Unlock(f *os.File) error {
	return windows.UnlockFileEx(windows.Handle(f.Fd()), 0, 1, 0, lockedByte())
}

// OpenDirLock opens the file whose lock stands for the directory dir. Windows cannot lock a
// directory, so this is a file in it.
func OpenDirLock(dir string) (*os.File, error) {
	return os.OpenFile(filepath.Join(dir, ".lock"), os.O_RDWR|os.O_CREATE, 0o600)
}

// OpenDir opens a directory so that its Sync method works. FlushFileBuffers needs a handle with
// write access, which os.Open does not ask for.
func OpenDir(dir string) (*os.File, error) {
	return os.OpenFile(dir, os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0)
}

// renameTimeout bounds the wait for a reader, such as a virus scanner, to close a file.
const renameTimeout = 2 * time.Second

// Rename replaces the file to by the file from. Windows refuses while either is open, so the caller
// closes both first, and Rename waits up to two seconds for other readers.
func Rename(from, to string) error {
	deadline := time.Now().Add(renameTimeout)
	for {
		err := os.Rename(from, to)
		busy := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !busy || time.Now().After(deadline) {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// InodeOf reports false: Windows has no inodes.
func InodeOf(fs.FileInfo) (Inode, bool) { return Inode{}, false }
