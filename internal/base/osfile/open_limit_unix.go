//go:build unix

package osfile

import (
	"math"
	"syscall"
)

// OpenLimit returns how many files this process may open, or 0 if that cannot be read.
func OpenLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}
