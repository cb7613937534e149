//go:build !linux

package raft

import "os"

// syncData flushes what was written to a file.
func syncData(f *os.File) error { return f.Sync() }
