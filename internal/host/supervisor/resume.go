//go:build unix

package supervisor

import (
	"bytes"
	"strconv"
	"syscall"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/base/proctree"
)

// ResumePaused continues the supervisors that a signal has stopped, and returns their PIDs. A stopped
// supervisor passes on no kill, reaps no task and copies no output. It finds them only on Linux.
func (r *Runner) ResumePaused() (pids []int) {
	all := map[proctree.ID]bool{}
	r.pool.mu.Lock()
	for s := range r.pool.watched {
		all[s.id] = true
	}
	r.pool.mu.Unlock()
	r.mu.Lock()
	for _, c := range r.containers {
		if id := c.earlierSupervisor.Load(); id != nil {
			all[*id] = true
		}
	}
	r.mu.Unlock()
	for id := range all {
		stat, _ := procfs.ReadFile("/proc/" + strconv.Itoa(id.PID) + "/stat")
		if bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" T")) && id.Signal(syscall.SIGCONT) == nil {
			pids = append(pids, id.PID)
		}
	}
	return pids
}

// findSupervisor notes the supervisor of a recovered container, without needing its answer.
func (c *container) findSupervisor() {
	var first proctree.ID
	if readRecord(c.dir, processKind, &first) != nil {
		return
	}
	if id, err := proctree.Parent(first.PID); err == nil && first.Alive() {
		c.earlierSupervisor.Store(&id)
	}
}
