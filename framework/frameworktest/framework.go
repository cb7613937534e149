package frameworktest

import (
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// A Framework is a scheduler that runs on a Cluster.
type Framework struct {
	c         *Cluster
	cfg       framework.Config
	guest     guest
	scheduler framework.Scheduler
	session   *framework.Session

	*book        // shared by instances that stand by for each other
	diary *diary // nil unless two runs are compared
}

// A book is what was said about a framework's tasks.
type book struct {
	tasks map[key]*task // looked up
	order []*task       // of their launches
}

// A key names a task for ever: an id means another task after a Teardown, when the session goes on as another framework.
type key struct {
	framework offer.FrameworkID
	task      offer.TaskID
}

// A task is what was said about one, by the scheduler and to it.
type task struct {
	key
	launched time.Time   // by the true clock, the last time
	told     offer.State // last; Staging at first
}

// Session is the framework's present session, for calls from outside of handlers.
func (f *Framework) Session() *framework.Session { return f.session }

// Scheduler is the one that was started last.
func (f *Framework) Scheduler() framework.Scheduler { return f.scheduler }

// Node is the name of the scheduler's machine, for Cluster.Part: f1 for the framework that was started first.
func (f *Framework) Node() string { return f.guest.Name() }

// Kill kills the scheduler's process, and leaves it dead until Restart.
func (f *Framework) Kill() { f.guest.Kill() }

// Pause suspends the scheduler's process for d.
func (f *Framework) Pause(d time.Duration) { f.guest.Pause(d) }

// Restart kills the scheduler's process and starts the given scheduler in its place, under the same
// framework ID.
func (f *Framework) Restart(scheduler framework.Scheduler) {
	f.c.t.Helper()
	if f.cfg.ID = f.session.ID(); f.cfg.StandBy {
		f.cfg.ID = "" // instances find each other by name
	}
	o := f.observe(scheduler)
	f.guest.Replace(o)
	o.bindClock()
}

// Ended reports whether the session has ended, and its error; nil after a teardown. With
// Config.StandBy, a replaced instance ends with offer.ReasonFrameworkConflict, and Restart makes it
// stand by again.
func (f *Framework) Ended() (err error, ended bool) { return f.guest.Ended() }

// Started returns how many processes were started for a task, on any machine. The cluster guarantees
// at most one for each launch.
func (f *Framework) Started(task offer.TaskID) int {
	id := f.session.ID()
	for _, other := range f.c.frameworks {
		if id == "" && other.book == f.book { // this instance has not led yet
			id = other.session.ID()
		}
	}
	return f.c.world.Life(id, task).Starts
}

// A Process is what a machine really ran for a task, whatever the scheduler was told.
type Process struct {
	Task         *offer.Task // not to be changed
	Slave        int         // counted from 0
	Began, Ended time.Time   // by the true clock; Ended is zero while it runs
	Exit         offer.Exit  // once it has ended
}

// Processes returns the processes of the framework's tasks in the order of their starts. Instances
// that stand by for each other share them.
func (f *Framework) Processes() []Process {
	all := make([]Process, 0, len(f.guest.Processes()))
	for _, r := range f.guest.Processes() {
		all = append(all, Process(*r))
	}
	return all
}

// life is what the machines know of a task.
func (f *Framework) life(t *task) sim.Life { return f.c.world.Life(t.framework, t.task) }

// said notes a call.
func (f *Framework) said(m message.Message) {
	f.diary.note(f.c, m)
	accept, is := m.(*message.Accept)
	if !is {
		return
	}
	for i := range accept.Operations {
		for j := range accept.Operations[i].Tasks {
			k := key{f.session.ID(), accept.Operations[i].Tasks[j].ID}
			t := f.tasks[k]
			if t == nil {
				t = &task{key: k}
				f.tasks[k] = t
				f.order = append(f.order, t)
			}
			t.launched, t.told = f.c.Now(), offer.Staging
		}
	}
}

// heard notes what a handler has taken over.
func (f *Framework) heard(m message.Message) {
	if m, is := m.(*message.Update); is {
		if t := f.tasks[key{f.session.ID(), m.Status.TaskID}]; t != nil && !t.told.Terminal() {
			t.told = m.Status.State
		}
	}
}
