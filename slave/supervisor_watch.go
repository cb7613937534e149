package slave

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/taskdir"
	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

const supervisorCheckEvery = 2 * time.Second

// watchSupervisors resumes paused supervisors until ctx ends.
func (s *Slave) watchSupervisors(ctx context.Context) {
	runner, ok := s.runners.own.(*supervisor.Runner)
	if !ok {
		return
	}
	for retry.Sleep(ctx, supervisorCheckEvery); ctx.Err() == nil; retry.Sleep(ctx, supervisorCheckEvery) {
		if pids := runner.ResumePaused(); len(pids) > 0 {
			s.report.PassingProblem(offer.Problem{Code: "slave-supervisor-paused", Message: fmt.Sprintf("found its task supervisor %d stopped, and resumed it", pids[0]),
				Advice: "Find out what sends SIGSTOP on that host."})
		}
	}
}

// supervises reports whether a container runs under one of the slave's supervisors.
func (r *runners) supervises(container string) bool {
	_, custom := r.of(container).(*customRunner)
	return !custom
}

// reportLostResult reports a container that has ended without an exit status.
func (s *Slave) reportLostResult(container, why string, unstarted bool) {
	if unstarted {
		s.cfg.Logger.Info(taskdir.ErrUnclaimed.Error(), "container", container)
		return
	}

	s.cfg.Logger.Warn("a container was lost with its supervisor", "container", container, "text", why)
	s.report.PassingProblem(offer.Problem{Code: "slave-supervisor-lost", Message: "lost tasks because their supervisor was killed or told to stop",
		Advice: "The slave's log names the containers. Check the kernel's log for an out-of-memory kill. " +
			"In a container, set --tasks-end-with-node (Config.TasksEndWithNode)."})
}

// neverStarted reports whether there is proof that a supervised container without a result never ran.
// A missing runtime directory is none by itself: it may have been in memory that was lost. But no
// process starts without a sandbox, which is on disk.
func (s *Slave) neverStarted(ev *isolation.Event) bool {
	if errors.Is(ev.Err, taskdir.ErrUnclaimed) {
		return true
	}
	dirs := s.live.dirsOf(ev.Container)
	if !errors.Is(ev.Err, fs.ErrNotExist) || len(dirs) == 0 {
		return false
	}

	sandbox := dirs[len(dirs)-1]
	_, err := os.Lstat(sandbox)
	return errors.Is(err, fs.ErrNotExist)
}
