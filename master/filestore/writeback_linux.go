package filestore

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback has the file's blocks allocated now, so that one commit of the journal covers many files.
func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // a hint; Sync reports failures
}
