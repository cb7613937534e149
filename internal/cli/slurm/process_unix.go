//go:build unix

package slurm

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"
	"syscall"
)

func umask(mask int) (old int) { return syscall.Umask(mask) }

func ownSoftLimits() softLimits {
	soft := func(resource int) uint64 {
		var limit syscall.Rlimit
		_ = syscall.Getrlimit(resource, &limit) // zero raises nothing
		if limit.Cur >= math.MaxInt64 {         // macOS has a smaller infinity than Linux
			return math.MaxUint64
		}
		return limit.Cur
	}
	return softLimits{Stack: soft(syscall.RLIMIT_STACK), Core: soft(syscall.RLIMIT_CORE)}
}

// raise lifts the soft limits of this process, as far as its hard limits allow.
func (l softLimits) raise() {
	for resource, wanted := range map[int]uint64{syscall.RLIMIT_STACK: l.Stack, syscall.RLIMIT_CORE: l.Core} {
		var limit syscall.Rlimit
		if syscall.Getrlimit(resource, &limit) == nil && wanted > limit.Cur {
			limit.Cur = min(wanted, limit.Max)
			_ = syscall.Setrlimit(resource, &limit) // the job then has the slave's limit
		}
	}
}

// ownGroup makes a process the leader of a new group, which signalGroup reaches.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// signalGroup sends SIGCONT before SIGTERM, which a stopped process could not handle.
func signalGroup(leader, signal int) {
	if signal == sigTerm {
		_ = syscall.Kill(-leader, syscall.SIGCONT)
	}
	_ = syscall.Kill(-leader, syscall.Signal(signal)) // the group may have ended
}

// execWithLimits returns only if it fails. No limit goes above this node's hard limit.
func execWithLimits(limits, path string, argv []string) error {
	for limit := range strings.SplitSeq(limits, ",") {
		var resource int
		var wanted, own syscall.Rlimit
		_, err := fmt.Sscan(strings.ReplaceAll(limit, "unlimited", fmt.Sprint(uint64(math.MaxUint64))), &resource, &wanted.Cur, &wanted.Max)
		if err = cmp.Or(err, syscall.Getrlimit(resource, &own)); err != nil {
			return err
		}
		if err := syscall.Setrlimit(resource, &syscall.Rlimit{Cur: min(wanted.Cur, own.Max), Max: min(wanted.Max, own.Max)}); err != nil {
			return err
		}
	}
	return syscall.Exec(path, argv, os.Environ())
}
