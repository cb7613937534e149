// Package osfile provides the file operations that differ between Unix and Windows: locks,
// directory syncs, renames and inode data. Replace builds the atomic replacement of a file on them.
package osfile

import (
	"errors"
	"os"
)

// ErrLocked is returned when another open file, in this process or another, holds a conflicting lock.
var ErrLocked = errors.New("the file is locked")

// SyncDir makes the new names and the renames in dir survive a power cut.
func SyncDir(dir string) error {
	d, err := OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// An Inode is what Unix knows about a file beyond fs.FileInfo.
type Inode struct {
	Device, Number uint64
	Links          uint64
	Mode           uint32 // st_mode, with the file's type
	UID, GID       int
}

// BeforeSyncData, if set, is called by every SyncData. Only a test sets it, while no node runs, to
// make flushes take virtual time.
var BeforeSyncData func(*os.File)

// SyncData flushes a file's data and length. On Linux it leaves out the modification time, which saves
// a commit of the file system's journal if the length has not changed.
func SyncData(f *os.File) error {
	if BeforeSyncData != nil {
		BeforeSyncData(f)
	}
	return syncData(f)
}
