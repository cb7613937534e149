package raft

import (
	"errors"
	"os"
	"syscall"
)

// syncData flushes a file's data but not its modification time. The file's length must not have
// changed.
func syncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}
