package supervisor

import (
	"context"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
)

// A slave that is process 1 inherits the children of a supervisor that ends before them. It cannot
// wait for every child as an init does, because the host program needs the exit statuses of its own.
// It tells them apart by their tag, which a zombie keeps.

// orphanPoll is how often process 1 looks for zombies. Polling leaves SIGCHLD to the host program.
const orphanPoll = time.Second

// tagForReaping tags a new supervisor, so that its children have a tag before they get their
// container's. The supervisor itself may then be reaped before the pool waits for it, which does
// not use its exit status.
func tagForReaping(supervisor proctree.ID) {
	if os.Getpid() == 1 && supervisor.PID != 0 {
		supervisor.Tag(supervisor.PID)
	}
}

// reapOrphans reaps what supervisors leave behind, until ctx ends. It does nothing except in process 1.
func reapOrphans(ctx context.Context) {
	if os.Getpid() != 1 {
		return
	}
	for retry.Sleep(ctx, orphanPoll) {
		if hasZombieChild() {
			reapTaggedChildren()
		}
	}
}

func hasZombieChild() bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo != 0
}

func reapTaggedChildren() {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err == nil && proctree.HasOtherTag(pid) {
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // no effect if it runs, or has another parent
		}
	}
}
