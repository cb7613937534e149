package launchercore

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
)

// Saved is a Task, or else a Group, with the outcomes that a framework has persisted for it.
type Saved struct {
	Task  *core.Task
	Group *core.Group
	// Progress is that of the last outcome; zero if there was none.
	Progress core.Progress
	// At has the place of each member if the last outcome was Launching, Changed or Returned.
	At []core.Placed
	// Statuses has the last status of each member of that attempt, with TASK_STAGING before the first.
	Statuses []offer.Status
	// KeepHome has a Task go on waiting for its volumes when their slave is marked gone, until the
	// framework kills it. Otherwise its next attempt gets empty ones.
	KeepHome bool
	// ChecksFields is as in Restored.
	ChecksFields bool
}

// Continued says that the program persists all outcomes, and has them carry Progress. RolledBack says
// that it has lost the latest ones, until Recovered.
type Continued struct{ RolledBack bool }

// Recovered brings what slaves have reported after a rollback. Attempts that are newer than the saved
// ones take their places, with a Launching outcome.
type Recovered struct{ Statuses []offer.Status }

func (Saved) event()     {}
func (Continued) event() {}
func (Recovered) event() {}

// progressOf returns Outcome.Progress.
func (c *Core) progressOf(o *core.Outcome) *core.Progress {
	m := c.tasks[o.Task]
	if m == nil || o.Kind == core.Stranger || o.Kind == core.Wiped {
		return nil
	}
	u := m.unit
	p := &core.Progress{Attempts: u.attempt, Failures: u.failures, Losses: u.losses, NotBefore: o.Again, Home: m.task.Home,
		MemoryRetries: u.memoryRetries}
	u.saveCarried(p)
	if m.old != nil && m.isMovableService(c) {
		p.Replaced = new(m.old.at)
	}
	if b := c.backoffs[u.backoffKey()]; b != nil {
		p.Delay = b.delay
		if o.Kind != core.Retrying {
			p.NotBefore = b.until
		}
	}
	if o.Kind == core.Launching && isResident(m.task) {
		p.Home = m.at.Slave
	}
	p.HomeUnconfirmed = p.Home != "" && !m.volumesExist
	return p
}

func (c *Core) restoreSaved(s Saved) {
	if len(s.Statuses) != len(s.At) {
		c.refuse(invalidField("Saved.Statuses: length", len(s.Statuses), "must be that of At"))
		return
	}
	p := &s.Progress
	if s.Task != nil {
		s.Task = new(*s.Task) // the core changes Home
		if p.Home != "" {
			s.Task.Home = p.Home
		}
	}
	u := c.restore(Restored{Task: s.Task, Group: s.Group, Attempts: p.Attempts, Failures: p.Failures, Losses: p.Losses, At: s.At,
		MemoryRetries: p.MemoryRetries, NotBefore: p.NotBefore, Unsure: c.rolledBack, ChecksFields: s.ChecksFields}, taskcheck.Stored)
	if u == nil {
		return
	}
	if p.Home != "" {
		u.first.volumesExist = !p.HomeUnconfirmed
	}
	u.first.keepsHome = s.KeepHome
	c.restoreCarried(u, p)
	if p.Replaced != nil {
		c.restoreReplaced(&u.first, *p.Replaced)
	}
	if key := u.backoffKey(); p.Delay > 0 && c.backoffs[key] == nil {
		b := &backoff{key: key, delay: min(p.Delay, u.retry.Max)}
		b.until = c.now.Add(min(p.NotBefore.Sub(c.now), b.delay)) // it was set by another clock
		b.expires = b.until.Add(u.retry.Max)
		c.backoffs[key] = b
		c.backoffExpiry.Set(b)
	}
	for i, st := range s.Statuses {
		u.members[i].ran = st.State != offer.Staging && st.State != offer.Dropped
	}
	// The cluster forgets a member whose end was acknowledged. Kills go last: they were the
	// consequence of another member's end.
	for _, killed := range [...]bool{false, true} {
		for i, st := range s.Statuses {
			if st.State.Terminal() && killed == (st.State == offer.Killed) {
				st.TaskID = s.At[i].Task
				c.handleStatus(&st)
			}
		}
	}
}

func (c *Core) adoptReported(statuses []offer.Status) {
	c.rolledBack = false
	reports := recovery.Reports{}
	for i := range statuses {
		reports.Add(&statuses[i])
	}
	for _, u := range c.unitsBySubmission() {
		var at []core.Placed
		for _, m := range u.members {
			r := reports[m.task.Task.ID]
			if other := c.tasks[r.Status.TaskID]; r.Attempt > u.attempt && (other == nil || other == m) {
				at = append(at, core.Placed{Task: r.Status.TaskID, Attempt: r.Attempt, Slave: r.Status.SlaveID})
			}
		}
		if len(at) < len(u.members) || slices.ContainsFunc(at, func(p core.Placed) bool { return p.Attempt != at[0].Attempt }) {
			continue
		}
		c.dequeue(u)
		u.cause = nil
		for _, m := range u.members {
			if m.isLive() {
				c.leaveSlave(m)
			}
			c.beginAttempt(m)
		}
		c.resume(u, at, offer.Running)
		for _, m := range u.members {
			c.emitOutcome(m.outcome(core.Launching))
		}
	}
}

// volumesMissing reports whether the launch that was to create a member's volumes never arrived: no
// slave has reported on the task, and an offer of its slave lacks them.
func (c *Core) volumesMissing(f *roleIndex, m *member) bool {
	return c.continued && !m.volumesExist && (m.reservation == nil || m.reservation.run != c.run.id) &&
		slices.ContainsFunc(f.all.slots, func(s *slot) bool { return s.slave == m.task.Home })
}
