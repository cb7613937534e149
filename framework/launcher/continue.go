package launcher

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/base/plain"
)

func (d driver) Continue(epoch uint64) error {
	l := d.l
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.takeover
	if l.cfg.Load == nil || !t.loading || l.session == nil {
		return invalid("Continue is allowed only between the call of Config.Load and its done")
	}
	t.exact = true
	t.rolledBack = l.session.OnHold() || recovery.RolledBack(epoch, l.session.LeaderEpoch())
	return l.askLocked(launchercore.Continued{RolledBack: t.rolledBack})
}

func (d driver) Restore(s launchercore.Saved) error {
	l := d.l
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.durable != nil || !l.takeover.exact:
		return invalid("Restore is allowed only after Continue")
	case s.Task != nil && launchercore.QueueFieldOfTask(s.Task) != "":
		return fmt.Errorf("task %.60q has %s: %w", s.Task.Task.ID, launchercore.QueueFieldOfTask(s.Task), ErrNoStore)
	case s.Group != nil && launchercore.QueueFieldOfGroup(s.Group) != "":
		return fmt.Errorf("group %.60q has %s: %w", s.Group.ID, launchercore.QueueFieldOfGroup(s.Group), ErrNoStore)
	}
	return l.askLocked(plain.Clone(s))
}

// endsKept returns launchercore.Subscribed.EndsKept.
func (l *Launcher) endsKept(s *framework.Session) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.takeover.exact && s.Checkpointed()
}

// finishLoad follows Config.Load. After a rollback it first collects the slaves' reports.
func (l *Launcher) finishLoad(ctx context.Context, s *framework.Session) error {
	l.mu.Lock()
	rolledBack := l.takeover.rolledBack
	l.mu.Unlock()
	if !rolledBack {
		return l.loaded(ctx, s)
	}
	l.log.Warn("the store was restored from a snapshot: waiting for slaves to report their tasks", "wait", recovery.SlaveReturn)
	l.note("suppress", s.Suppress())
	if s.OnHold() {
		s.AfterResume(l.awaitReports)
		return nil
	}
	return l.awaitReports(ctx, s)
}

// awaitReports gives the slaves time to return, and then adopts what they run.
func (l *Launcher) awaitReports(_ context.Context, s *framework.Session) error {
	l.mu.Lock()
	l.endSurvey()
	l.mu.Unlock()
	s.After(recovery.SlaveReturn, func(context.Context, *framework.Session) error { return s.Reconcile() })
	s.After(recovery.SlaveReturn+reportWait, func(ctx context.Context, s *framework.Session) error {
		l.mu.Lock()
		l.step(launchercore.Recovered{Statuses: l.takeover.reported()})
		l.mu.Unlock()
		return l.loaded(ctx, s)
	})
	return nil
}
