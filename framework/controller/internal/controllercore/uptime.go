package controllercore

import "time"

// Settled is how long a task must have been ready to count as up. A task without a health check is
// ready as soon as it runs, even if it is about to crash.
const Settled = 2 * time.Second

// A History is what Pass.Replicas needs to know beyond a Task.
type History struct {
	Template *Template
	// Set names the set of replicas whose budget the task has; empty for the object's budget.
	Set string
	// Build is the program that its last attempt runs; empty unless that is a function.
	Build string
	// Age is the time since the task's Start.
	Age time.Duration
	// Up is the time for which it has been ready without a break; zero while its slave is silent.
	Up time.Duration
	// Down is the time since it was last up, or since its Start; zero while it is up. It begins again
	// when an attempt that was up has ended, which may be minutes after its slave fell silent.
	Down time.Duration
	// Waiting is the time for which it has waited for a place; negative during a retry delay.
	Waiting time.Duration
}

// uptime is not stored, because a new leader cannot know what happened while no instance led.
type uptime struct {
	readySince   time.Time // zero unless the task is ready
	lastUp       time.Time
	lastOutcome  time.Time
	attemptWasUp bool // the present attempt has been up, and is no longer ready
}

// beginUptime starts the clocks of a task that is new or loaded. A ready task counts as just up.
func (c *Core) beginUptime(t *task) {
	t.uptime = uptime{lastUp: c.now, lastOutcome: c.now}
	if t.ready() {
		t.readySince = c.now.Add(-Settled)
	}
}

// updateUptime follows each outcome of a task.
func (c *Core) updateUptime(t *task) {
	t.lastOutcome = c.now
	if t.ready() {
		if t.readySince.IsZero() {
			t.readySince = c.now
		}
		return
	}

	if c.upFor(t) >= Settled {
		t.lastUp = c.now
		t.attemptWasUp = true
	}
	if t.attemptWasUp && !t.Live {
		t.lastUp = c.now
		t.attemptWasUp = false
	}
	t.readySince = time.Time{}
}

func (c *Core) upFor(t *task) time.Duration {
	if t.readySince.IsZero() {
		return 0
	}
	return c.now.Sub(t.readySince)
}

func (c *Core) historyOf(t *task) History {
	started := time.UnixMicro(t.Serial)
	h := History{Template: t.template, Set: t.Set, Build: t.Members[0].Build, Age: max(c.now.Sub(started), 0), Up: c.upFor(t)}
	if h.Up < Settled {
		h.Down = c.now.Sub(t.lastUp)
	}
	if c.onSilentSlave(t) { // it is not known to be up, nor to be down
		h.Up = 0
	}
	if !t.Live {
		h.Waiting = min(c.now.Sub(t.lastOutcome), c.now.Sub(t.Progress.NotBefore))
	}
	return h
}
