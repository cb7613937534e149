//go:build unix

package osfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// TryLock takes an exclusive advisory lock on f, or returns ErrLocked. The lock ends with Unlock
// or with the process. It does not keep others from reading or writing the file.
func TryLock(f *os.File) error { return flock(f, syscall.LOCK_EX|syscall.LOCK_NB) }

// TryLockShared is TryLock for a lock that several readers can hold together.
func TryLockShared(f *os.File) error { return flock(f, syscall.LOCK_SH|syscall.LOCK_NB) }

// Unlock releases f's lock at once. Closing f does not, while a child that another goroutine has
// forked still has a copy of the descriptor.
func Unlock(f *os.File) error { return flock(f, syscall.LOCK_UN) }

func flock(f *os.File, how int) error {
	err := syscall.Flock(int(f.Fd()), how)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// OpenDirLock opens the file whose lock stands for the directory dir: here, the directory itself.
func OpenDirLock(dir string) (*os.File, error) { return os.Open(dir) }

// OpenDir opens a directory so that its Sync method works.
func OpenDir(dir string) (*os.File, error) { return os.Open(dir) }

// Rename replaces the file to by the file from, atomically. For the sake of Windows, the caller
// closes both first.
func Rename(from, to string) error { return os.Rename(from, to) }

// InodeOf returns the inode of a file. It reports false if info does not come from the kernel.
func InodeOf(info fs.FileInfo) (Inode, bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Inode{}, false
	}
	return Inode{
		Device: uint64(st.Dev), Number: st.Ino, Links: uint64(st.Nlink),
		Mode: uint32(st.Mode), UID: int(st.Uid), GID: int(st.Gid),
	}, true
}
