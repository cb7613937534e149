package workdir

import (
	"errors"
	"syscall"
)

const (
	// minFreeInodes must be free in addition to any need.
	minFreeInodes = 64
	// lowInodes caps the inodes that are kept free.
	lowInodes = 50_000
)

// ExhaustedBytes is the free space below which a task's writes may have been refused. A file system
// refuses some before its last block is taken.
const ExhaustedBytes = 4 << 20

// IsDiskFull reports whether err means that a disk or a quota is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Space is what an ordinary user can write to a disk. A disk of unknown size has Total zero.
type Space struct {
	Free, Total uint64
	Used        uint64  // with Free, it is Total less the blocks that are reserved for root
	InodeUsage  float64 // the share of the inodes that is used
	NoInodes    bool    // few are left
	OutOfInodes bool    // too few for a sandbox
}

// Usable returns the free bytes, or zero if no sandbox can be created.
func (d Space) Usable() uint64 {
	if d.OutOfInodes {
		return 0
	}
	return d.Free
}

// Share returns a share of the whole disk, in bytes.
func (d Space) Share(s float64) uint64 { return uint64(max(0, s) * float64(d.Total)) }
