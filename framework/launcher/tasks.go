package launcher

import (
	"fmt"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
)

// Submit queues tasks and does not block. It stops at the first task that is refused, and returns
// an *offer.Refusal for it. A launcher with Config.Store refuses Submit: use [Launcher.Enqueue].
func (l *Launcher) Submit(tasks ...Task) error {
	if l.durable != nil {
		return needsAnswer("Submit", "Enqueue")
	}
	for _, t := range tasks {
		if field := launchercore.QueueFieldOfTask(&t); field != "" {
			return fmt.Errorf("task %.60q has %s: %w", t.Task.ID, field, ErrNoStore)
		}
		if err := l.ask(launchercore.Submitted{Task: plain.Clone(t), ChecksFields: l.submitsNewWork()}); err != nil {
			return err
		}
	}
	return nil
}

// submitsNewWork is false during Config.Load, whose tasks an earlier release may have stored.
func (l *Launcher) submitsNewWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.takeover.loading
}

// ValidateTask returns the error with which a launcher whose Config.Core is cfg would refuse a task,
// or nil. It names the field, the value and what is allowed.
func ValidateTask(t *Task, cfg core.Config) error { return launchercore.ValidateTask(t, cfg) }

// needsAnswer refuses a method that would return before the store has accepted its request.
func needsAnswer(method, replacement string) error {
	return invalid("%s is not allowed with Config.Store, because it cannot wait for the store's answer: use %s, "+
		"or Send in a handler or a callback", method, replacement)
}

// SubmitGroup queues a group whose tasks start together, as Submit does. With Config.Store, use
// [Launcher.Call].
func (l *Launcher) SubmitGroup(g Group) error {
	switch {
	case l.durable != nil:
		return needsAnswer("SubmitGroup", "Call with Request.Groups")
	case launchercore.QueueFieldOfGroup(&g) != "":
		return fmt.Errorf("group %.60q has %s: %w", g.ID, launchercore.QueueFieldOfGroup(&g), ErrNoStore)
	}
	return l.ask(launchercore.SubmittedGroup{Group: plain.Clone(g), ChecksFields: l.submitsNewWork()})
}

// Adopt takes over a task that an earlier process launched; call it from Config.Load. At is the
// Placed of its Launching outcome, and state the last one known. A member of a Group is adopted as a
// task of its own. A launcher with Config.Store adopts its tasks by itself, and refuses Adopt.
func (l *Launcher) Adopt(t Task, at Placed, state offer.State) error {
	if l.durable != nil {
		return invalid("Adopt is not allowed with Config.Store: stored tasks are adopted automatically")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.askLocked(launchercore.Adopted{Task: plain.Clone(t), At: plain.Clone(at), State: state}); err != nil {
		return err
	}
	l.claim(at.Task)
	return nil
}

// Kill ends a task or a group for good, whether it waits or runs; an Ended outcome follows. A nil
// policy means the task's own. The kill is repeated until the task has ended, also after a master
// failover. A launcher with Config.Store refuses Kill: use [Launcher.Cancel].
func (l *Launcher) Kill(id string, policy *offer.KillPolicy) error {
	if l.durable != nil {
		return needsAnswer("Kill", "Cancel")
	}
	return l.ask(launchercore.Killed{ID: id, Policy: plain.Clone(policy)})
}

// Wipe destroys a task's persistent volumes and releases its reservations, once the task has ended
// and its slave offers them. A Wiped outcome follows, unless there were none; a scheduler that wraps
// a Launcher must forward OperationStatus for that. Until then the ID cannot be submitted with
// Volumes. Role is the task's; empty means the first configured one.
func (l *Launcher) Wipe(task offer.TaskID, role string) error {
	if l.durable != nil {
		return invalid("Wipe is not allowed with Config.Store, whose tasks have no persistent volumes")
	}
	return l.ask(launchercore.Abandoned{Task: task, Role: role})
}
