package workdir

import (
	"errors"
	"io/fs"
)

// slave.New fails before any of these is called.

func DiskUsage(string) (float64, error) { return 0, errors.ErrUnsupported }
func SpaceOf(string) Space              { return Space{} }
func Touch(string) error                { return errors.ErrUnsupported }
func OwnerOf(fs.FileInfo) (int, bool)   { return 0, false }
func AllocatedBytes(fs.FileInfo) uint64 { return 0 }
