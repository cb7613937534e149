//go:build !linux

package osfile

import "os"

func syncData(f *os.File) error { return f.Sync() }
