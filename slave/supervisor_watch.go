package slave

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation/supervisor"
	"github.com/meros-project/meros/offer"
)

const supervisorCheckEvery = 2 * time.Second

// neverStarted is the runner's message for a container that no supervisor has taken, as after a
// restart during its download.
const neverStarted = "the slave stopped before it had started the task"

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
func (s *Slave) reportLostResult(container, why string) {
	if why == neverStarted {
		s.cfg.Logger.Info(why, "container", container)
		return
	}

	s.cfg.Logger.Warn("a container was lost with its supervisor", "container", container, "text", why)
	s.report.PassingProblem(offer.Problem{Code: "slave-supervisor-lost", Message: "lost tasks because their supervisor was killed or told to stop",
		Advice: "The slave's log names the containers. Check the kernel's log for an out-of-memory kill. " +
			"In a container, set --tasks-end-with-node (Config.TasksEndWithNode)."})
}
