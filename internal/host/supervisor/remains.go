//go:build unix

package supervisor

import (
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
)

// markName is in the environment of every process of a container. Its value is the container's
// directory.
const markName = "MEROS_RUN"

func mark(dir string) string { return markName + "=" + dir }

// killRemains kills the processes of a container whose supervisor has died. It finds them by their
// ancestry, their session and their mark.
func killRemains(dir string) {
	var first proctree.ID
	session := 0
	if readRecord(dir, processKind, &first) == nil && first.Boot == proctree.BootID() && !ofEarlierNamespace(first) {
		// A PID is not reused while a session has it. So the session is the container's, unless another
		// living process has that PID.
		if now, err := proctree.Identify(first.PID); err != nil || now == first {
			session = first.PID
		}
		if first.Alive() {
			ended := first.Ending()
			proctree.KillTree(first.PID, session)
			_ = first.Signal(syscall.SIGKILL)
			ended(5 * time.Second)
		}
	}
	for range 50 {
		n := proctree.KillMarked(mark(dir))
		if session > 0 {
			n += proctree.KillTree(0, session)
		}
		if n == 0 {
			return
		}
	}
}

// ofEarlierNamespace reports whether a process is older than process 1, as after a restart of the
// slave's own container. Its PID then says nothing about the processes here.
func ofEarlierNamespace(id proctree.ID) bool {
	first, err := proctree.Identify(1)
	return err == nil && id.Start != 0 && id.Start < first.Start
}
