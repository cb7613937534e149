package sim

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// executor is a custom executor's process: it runs tasks, reports them until it is told that its slave has taken the report over, and finds
// its slave again after either has lost the other.
type executor struct {
	s         *slave
	c         *container
	framework offer.FrameworkID
	info      offer.Executor
	token     string
	conn      uint64
	dialing   bool
	tasks     []*execTask
	pending   []offer.Status
	stopping  bool
	heard     bool          // a slave has taken it for what it is
	host      *ExecutorHost // nil unless a user's program runs its tasks

	lastDelivery int64 // of the messages on its connection, in the world's nanoseconds
}

type execTask struct {
	id    offer.TaskID
	known bool // an update of it was taken over
	ended bool
	runs  bool   // it has reported TASK_RUNNING
	data  []byte // of its last status
}

// connect dials the slave after a while, and again until it is there.
func (x *executor) connect(d time.Duration) {
	if x.dialing {
		return
	}
	x.dialing = true
	s := x.s
	s.w.after(d, func() {
		x.dialing = false
		if !x.c.running || x.conn != 0 {
			return
		}
		if !s.alive {
			return // it is told when the slave is back
		}
		r := &s.runtime
		r.lastConn++
		if r.conns == nil {
			r.conns = map[uint64]*container{}
		}
		x.conn = r.lastConn
		r.conns[x.conn] = x.c
		sub := &message.ExecutorSubscribe{Framework: x.framework, Executor: x.info.ID, Token: x.token, Updates: slices.Clone(x.pending)}
		for _, t := range x.tasks {
			if !t.known {
				sub.Tasks = append(sub.Tasks, offer.Task{ID: t.id})
			}
		}
		r.say(s, x.conn, sub)
	})
}

func (x *executor) receive(m message.Message) {
	if x.host != nil && x.host.receive(m) {
		return
	}
	w := x.s.w
	switch m := m.(type) {
	case *message.ExecutorSubscribed:
		x.heard = true
		if x.s.life > 1 && len(x.tasks) > 0 {
			w.states.reach(StateExecutorBack)
		}
	case *message.ExecutorLaunch:
		for i := range m.Tasks {
			x.launch(&m.Tasks[i])
		}
	case *message.ExecutorKill:
		for _, t := range x.tasks {
			if t.id == m.Task && !t.ended {
				w.after(w.between(time.Millisecond, 500*time.Millisecond), func() { x.finish(t, offer.Killed, offer.Exit{Signal: 15}) })
			}
		}
	case *message.ExecutorAck:
		for i := range x.pending {
			st := &x.pending[i]
			if st.UUID == m.UUID && st.TaskID == m.Task {
				for j, t := range x.tasks {
					if t.id == m.Task {
						t.known = true
						if st.State.Terminal() {
							x.tasks = slices.Delete(x.tasks, j, j+1)
						}
						break
					}
				}
				x.pending = slices.Delete(x.pending, i, i+1)
				break
			}
		}
	case *message.ExecutorStop:
		if x.stopping {
			return
		}
		x.stopping = true
		for _, t := range slices.Clone(x.tasks) {
			x.finish(t, offer.Killed, offer.Exit{Signal: 15})
		}
		w.after(w.between(time.Millisecond, time.Second), func() { x.s.runtime.exit(x.s, x.c, offer.Exit{}) })
	}
}

// admit records the start of a task. It returns nil for one that it has already.
func (x *executor) admit(task *offer.Task) *execTask {
	w := x.s.w
	for _, t := range x.tasks {
		if t.id == task.ID {
			return nil
		}
	}
	t := &execTask{id: task.ID}
	x.tasks = append(x.tasks, t)
	w.states.reach(StateExecutor)
	if x.c.transient {
		w.history.unwritten(x.s, x.key(t), task.Resources)
	}
	w.history.started(x.s, x.c, x.key(t))
	w.history.ran(x.s, x.key(t), task)
	return t
}

func (x *executor) launch(task *offer.Task) {
	w, t := x.s.w, x.admit(task)
	if t == nil {
		return
	}
	x.report(t, offer.Running)
	runs, exit := w.runs(task)
	if w.cfg.Repeats {
		x.repeatRunning(t, runs)
	}
	w.after(runs, func() {
		if !t.ended && x.c.running {
			t.data, exit = w.result(x.c, task, exit)
			if b := x.c.build; b != nil && b.Crashed != nil && b.Crashed() {
				x.s.runtime.exit(x.s, x.c, offer.Exit{Code: 2})
				return
			}
		}
		state := offer.Finished
		if !exit.Success() {
			state = offer.Failed
		}
		x.finish(t, state, exit)
	})
}

// repeatRunning sends more statuses of a task, as a workflow does for its steps.
func (x *executor) repeatRunning(t *execTask, runs time.Duration) {
	w := x.s.w
	for _, at := range []time.Duration{0, runs / 2, runs / 2} {
		w.after(at, func() {
			if !t.ended && x.c.running {
				x.report(t, offer.Running)
			}
		})
	}
}

func (x *executor) key(t *execTask) string { return string(x.framework) + "/" + string(t.id) }

func (x *executor) finish(t *execTask, state offer.State, exit offer.Exit) {
	if t.ended || !x.c.running {
		return
	}
	t.ended = true
	x.s.w.history.exited(x.s, x.key(t), exit)
	x.report(t, state)
}

func (x *executor) report(t *execTask, state offer.State) {
	x.send(offer.Status{TaskID: t.id, State: state, Data: t.data})
}

func (x *executor) send(st offer.Status) {
	st.ExecutorID, st.Source = x.info.ID, offer.SourceExecutor
	st.UUID, st.Time = x.s.w.uuid(), x.s.time()
	x.pending = append(x.pending, st)
	for _, t := range x.tasks {
		if t.id == st.TaskID && st.State == offer.Running {
			if t.runs && st.Healthy == nil && st.Check == nil {
				r := x.s.w.history.of(x.key(t))
				r.repeats = append(r.repeats, st.UUID)
			}
			t.runs = true
		}
	}
	if x.conn != 0 {
		x.s.runtime.say(x.s, x.conn, &message.ExecutorUpdate{Status: st})
	}
}

// ended is the end of the process: its tasks end with it.
func (x *executor) ended() {
	for _, t := range x.tasks {
		if !t.ended {
			t.ended = true
			x.s.w.history.exited(x.s, x.key(t), offer.Exit{Signal: 9})
		}
	}
	conn := x.conn
	x.conn = 0
	if s := x.s; conn != 0 && s.alive {
		delete(s.runtime.conns, conn)
		s.step(slavecore.ExecutorDisconnected{Conn: conn})
	}
}
