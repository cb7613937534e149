package slave

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/base/taskdir"
	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// closedDirs returns the directories that keep a user out of any of dirs.
func closedDirs(user *isolation.User, dirs ...string) (closed []string) {
	groups := append([]int{user.GID}, user.Groups...)
	for _, dir := range dirs {
		closed = append(closed, taskdir.Closed(dir, user.UID, groups)...)
	}
	slices.Sort(closed)
	return slices.Compact(closed)
}

// watchClosedDirs reports the directories that keep the default user of tasks from its sandboxes or
// from the slave's socket. It returns once there are none.
func (s *Slave) watchClosedDirs(ctx context.Context) {
	user, err := privilege.Lookup(cmp.Or(s.cfg.Process.User, "nobody"))
	if err != nil || os.Geteuid() != 0 || s.cfg.Runner != nil {
		return
	}

	var reported []string
	for ; ctx.Err() == nil; retry.Sleep(ctx, selfCheckEvery) {
		closed := closedDirs(user, s.workDir.Path, cmp.Or(s.executors.dir, s.workDir.Path))
		if len(closed) == 0 {
			s.report.ClearProblem("slave-dir-closed")
			return
		}
		if slices.Equal(closed, reported) {
			continue
		}

		reported = closed
		problem := offer.Problem{Code: "slave-dir-closed", Severity: offer.SeverityWarning,
			Message: fmt.Sprintf("runs tasks as %s, who cannot pass through %s, so $HOME, temporary files and executors may fail",
				user.Name, strings.Join(closed, " and ")),
			Advice: "Choose a work directory elsewhere, or let all users pass with: chmod o+x " + shellword.Join(closed...)}
		s.cfg.Logger.Warn("tasks cannot pass through a directory", "user", user.Name, "advice", problem.Advice)
		s.report.SetProblem(problem)
	}
}
