//go:build !linux

package osfile

import "os"

// SyncData flushes what was written to a file.
func SyncData(f *os.File) error { return f.Sync() }
