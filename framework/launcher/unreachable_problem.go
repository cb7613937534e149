package launcher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

const (
	// unreachableAllowance exceeds the time in which a task is replaced by default.
	unreachableAllowance = core.DefaultReplace + time.Minute
	// unreachableRefresh is how often the problems are updated while a task is unreachable.
	unreachableRefresh = 10 * time.Second
	// maxUnreachableProblems leaves room for the framework's other problems.
	maxUnreachableProblems = 10
)

// unreachableTasks reports the tasks that go on waiting for a lost slave. The master cannot tell them
// from replaced ones, and its own problem is a mere notice once the slave has a successor.
// Launcher.mu guards it.
type unreachableTasks struct {
	l        *Launcher
	tasks    map[offer.TaskID]unreachableTask
	timerSet *framework.Session // the session on which a refresh is pending, or nil
}

type unreachableTask struct {
	slave offer.SlaveID
	since time.Time
}

func newUnreachableTasks(l *Launcher) *unreachableTasks {
	return &unreachableTasks{l: l, tasks: map[offer.TaskID]unreachableTask{}}
}

// observe must see every outcome.
func (u *unreachableTasks) observe(o *core.Outcome) {
	if o.Kind == core.Stranger { // a replaced attempt may have the ID of its task
		return
	}
	lost := o.Status.State == offer.Unreachable || o.Status.State == offer.Unknown
	if o.Kind != core.Changed || !lost || o.Placed.Slave == "" {
		delete(u.tasks, o.Task)
		return
	}
	if _, known := u.tasks[o.Task]; !known {
		u.tasks[o.Task] = unreachableTask{o.Placed.Slave, u.l.session.Now()}
	}
	u.scheduleRefresh(u.l.session)
}

func (u *unreachableTasks) scheduleRefresh(s *framework.Session) {
	if len(u.tasks) > 0 && u.timerSet != s {
		u.timerSet = s
		s.After(unreachableRefresh, u.refresh)
	}
}

func (u *unreachableTasks) refresh(_ context.Context, s *framework.Session) error {
	u.l.mu.Lock()
	defer u.l.mu.Unlock()
	u.timerSet = nil
	// A killed task is no longer wanted. Marathon leaves each instance that it has replaced in that state.
	maps.DeleteFunc(u.tasks, func(id offer.TaskID, _ unreachableTask) bool { return u.l.core.Killing(string(id)) })
	u.scheduleRefresh(s)
	u.l.note("report problems", s.SetProblems("unreachable tasks", u.problems(s.Now())))
	return nil
}

// problems names no task, because the framework may serve several tenants.
func (u *unreachableTasks) problems(now time.Time) (list []offer.Problem) {
	counts := map[offer.SlaveID]int{}
	for _, t := range u.tasks {
		if now.Sub(t.since) >= unreachableAllowance {
			counts[t.slave]++
		}
	}
	slaves := slices.Sorted(maps.Keys(counts))
	for _, id := range slaves[:min(len(slaves), maxUnreachableProblems)] {
		list = append(list, offer.Problem{Code: "tasks-unreachable", Severity: offer.SeverityWarning, Kind: "slave", Subject: string(id),
			Message: fmt.Sprintf("has unreachable tasks that their framework still waits for: %d", counts[id]),
			Advice:  "Bring the slave back. If it will not return, run: meros gone " + string(id)})
	}
	return list
}
