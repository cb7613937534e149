package osfile

import (
	"errors"
	"os"
	"syscall"
)

// SyncData flushes a file's data and length, but not its modification time. That saves a commit of
// the file system's journal if the length has not changed.
func SyncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
