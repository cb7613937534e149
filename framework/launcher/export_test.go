package launcher

import (
	"errors"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
)

// SendAdmin is the methods of admin.go without blocking, for simulated clusters.
func (l *Launcher) SendAdmin(op queue.Admin, done func(queue.Answer, error)) {
	if _, err := l.send(queue.Action{Admin: &op}, nil, done); err != nil {
		done(queue.Answer{}, err)
	}
}

// CheckQueue returns the broken invariants of the queue and the placement core, if this instance leads.
func (l *Launcher) CheckQueue() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ld := l.leader(); ld.serving() {
		return errors.Join(ld.queue.(*queue.Queue).Check(), l.core.(*launchercore.Core).Check())
	}
	return nil
}

// CloseLeader leaves the leader as it is between a fenced commit and the end of its session.
func (l *Launcher) CloseLeader() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leader().closed = true
}

// SendWithRandomID submits a task as a Call of package task without an ID does.
func (l *Launcher) SendWithRandomID(t Task) {
	_, _ = l.send(queue.Action{RandomIDs: true}, []queue.Spec{{Task: &t}}, func(queue.Answer, error) {})
}
