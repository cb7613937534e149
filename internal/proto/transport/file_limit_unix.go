//go:build unix

package transport

import (
	"math"
	"syscall"
)

// fileLimit returns how many files this process may open, or 0 if that cannot be read.
func fileLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}
