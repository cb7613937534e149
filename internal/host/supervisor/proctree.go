//go:build unix

package supervisor

import (
	"syscall"

	"github.com/meros-project/meros/internal/base/proctree"
)

// maxStopRounds bounds the search for processes that fork while they are being stopped.
const maxStopRounds = 20

// killTrees kills the processes that roots returns, and their descendants. It stops them all first,
// so that they cannot fork faster than they are killed. It returns how many it found.
func killTrees(roots func() []int) int {
	seen := map[proctree.ID]bool{}
	var all []proctree.ID // parents first: a thread that has not stopped yet must not see a child die
	for range maxStopRounds {
		before := len(all)
		for _, id := range processTrees(roots()) {
			if !seen[id] {
				seen[id] = true
				all = append(all, id)
				_ = id.Signal(syscall.SIGSTOP)
			}
		}
		if len(all) == before {
			break
		}
	}
	for _, id := range all {
		_ = id.Signal(syscall.SIGKILL)
	}
	return len(all)
}

// scanProcessTrees returns the living processes among roots, and their descendants. It reads the
// machine's whole process table.
func scanProcessTrees(roots []int) (ids []proctree.ID) {
	if len(roots) == 0 {
		return nil
	}
	table := proctree.Processes()
	for _, pid := range roots {
		if id, err := proctree.Identify(pid); err == nil {
			ids = append(append(ids, id), table.Descendants(id)...)
		}
	}
	return ids
}
