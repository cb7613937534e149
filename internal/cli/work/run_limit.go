package work

import (
	"context"
	"net/http"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// pullAllowance is added to the slave's time limit for a task with an image or URIs. That limit
// counts from the launch, because the planner relies on it, so meros run enforces --max-time itself.
const pullAllowance = 10 * time.Minute

// slaveTimeLimit returns the task's MaxCompletion for --max-time.
func slaveTimeLimit(task *offer.Task, maxTime time.Duration) time.Duration {
	if maxTime == 0 || task.Image == nil && len(task.Command.URIs) == 0 {
		return maxTime
	}
	return max(maxTime, maxTime+pullAllowance) // the sum may overflow
}

// fitPullAllowance shortens the allowance to the role's maximum time limit. The master would
// otherwise refuse a --max-time that is within that maximum.
func (f *runFlags) fitPullAllowance(ctx context.Context, task *offer.Task) {
	if task.MaxCompletion == f.maxTime {
		return
	}
	var answer struct{ Roles []client.Role }
	_ = f.master.Ask(ctx, http.MethodGet, "/roles", nil, &answer) // subscribing reports the same failure
	if most := cmdutil.TimeLimitsOf(answer.Roles, f.role).Max.Duration; most > 0 {
		task.MaxCompletion = max(f.maxTime, min(task.MaxCompletion, most))
	}
}

// startClock kills the current attempt if the copy that has just started outlives --max-time.
func (j *runJob) startClock(s *framework.Session, m *runMember) {
	if j.flags.maxTime == j.task.Task.MaxCompletion {
		return
	}
	id := m.id
	s.After(j.flags.maxTime, func(context.Context, *framework.Session) error {
		j.mu.Lock()
		defer j.mu.Unlock()
		if m.id != id || m.ended || j.killed {
			return nil
		}
		m.late = true
		if j.flags.separate {
			_ = j.Kill(string(id), nil) // refused only if the attempt has just ended
		} else {
			j.killed = true
			_ = j.Kill(j.id, nil)
		}
		return nil
	})
}
