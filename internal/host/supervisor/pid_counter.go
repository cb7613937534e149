//go:build unix

package supervisor

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/meros-project/meros/internal/base/procfs"
)

const (
	// goldenStep is 2^32 divided by the golden ratio. Any run of its multiples is spread evenly.
	goldenStep = 0x9e3779b9
	// defaultPIDMax is the kernel's default for pid_max.
	defaultPIDMax = 1 << 15
)

// A pidCounter says where the PIDs of each new PID namespace begin. Otherwise every task would be
// process 2, and scripts that name a file in a shared directory after $$ would overwrite each other.
// The values lie far apart, so that the PIDs of the tasks' children differ too.
type pidCounter struct {
	position atomic.Uint32
	pidMax   uint64
}

func newPIDCounter() *pidCounter {
	c := &pidCounter{pidMax: defaultPIDMax}
	c.position.Store(rand.Uint32()) // so that slaves, and the runs of one slave, are not in step

	text, _ := procfs.ReadFile("/proc/sys/kernel/pid_max")
	if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32); err == nil {
		c.pidMax = n
	}
	return c
}

// next returns a value for ns_last_pid. The task gets the PID after it, which is below pid_max.
func (c *pidCounter) next() int {
	fraction := uint64(c.position.Add(goldenStep))
	return 1 + int(fraction*(c.pidMax-2)>>32)
}
