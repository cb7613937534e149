package slave

import (
	"errors"
	"fmt"
	"io/fs"
)

func checkSystem() error {
	return fmt.Errorf("slave: a slave cannot run on Windows (allowed: Linux); masters, frameworks and clients can: %w", errors.ErrUnsupported)
}

// New fails before any of these is called.

func diskUsage(string) (float64, error) { return 0, errors.ErrUnsupported }
func spaceOf(string) diskSpace          { return diskSpace{} }
func touch(string) error                { return errors.ErrUnsupported }
func ownerOf(fs.FileInfo) (int, bool)   { return 0, false }
func allocatedBytes(fs.FileInfo) uint64 { return 0 }
