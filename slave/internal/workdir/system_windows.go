package workdir

import (
	"errors"
	"io/fs"
)

// slave.New fails before any of these is called.

// DiskUsage is not supported.
func DiskUsage(string) (float64, error) { return 0, errors.ErrUnsupported }

// SpaceOf returns a disk of unknown size.
func SpaceOf(string) Space { return Space{} }

// Touch is not supported.
func Touch(string) error { return errors.ErrUnsupported }

// OwnerOf knows no owner.
func OwnerOf(fs.FileInfo) (int, bool) { return 0, false }

// AllocatedBytes returns zero.
func AllocatedBytes(fs.FileInfo) uint64 { return 0 }
