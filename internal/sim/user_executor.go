package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An ExecutorProgram is a user's code in the process of a custom executor. It gets the slave's
// launches, kills, messages and shutdown. An error ends the process.
type ExecutorProgram func(message.Message) error

// An ExecutorHost is the process as its program sees it. The model still repeats updates and reconnects.
type ExecutorHost struct {
	x       *executor
	program ExecutorProgram
	welcome message.ExecutorSubscribed
}

// hostProgram gives a new process the user's program, if there is one for it.
func (x *executor) hostProgram() {
	if start := x.s.w.cfg.NewExecutor; start != nil {
		host := &ExecutorHost{x: x}
		host.program = start(x.info, host)
		if host.program != nil {
			x.host = host
		}
	}
}

// receive reports whether the message was the program's, so that the model must leave it alone.
func (h *ExecutorHost) receive(m message.Message) bool {
	x := h.x
	switch m := m.(type) {
	case *message.ExecutorSubscribed:
		h.welcome = *m
		return false
	case *message.ExecutorAck:
		return false
	case *message.ExecutorLaunch:
		fresh := &message.ExecutorLaunch{Group: m.Group}
		for i := range m.Tasks {
			if x.admit(&m.Tasks[i]) != nil {
				fresh.Tasks = append(fresh.Tasks, m.Tasks[i])
			}
		}
		h.call(func() error { return h.program(fresh) })
	case *message.ExecutorStop:
		h.call(func() error { return h.program(m) })
		h.exit(offer.Exit{}, 100*time.Millisecond) // time for the last updates
	default:
		h.call(func() error { return h.program(m) })
	}
	return true
}

func (h *ExecutorHost) call(do func() error) {
	if !h.x.c.running || h.x.stopping {
		return
	}
	if err := do(); err != nil {
		h.exit(offer.Exit{Code: 1}, time.Millisecond)
	}
}

func (h *ExecutorHost) exit(exit offer.Exit, after time.Duration) {
	if x := h.x; !x.stopping {
		x.stopping = true
		x.s.w.after(after, func() { x.s.runtime.exit(x.s, x.c, exit) })
	}
}

// Describe returns what the slave has said in its welcome.
func (h *ExecutorHost) Describe() (offer.Slave, offer.Framework, offer.Executor) {
	return h.welcome.Slave, h.welcome.Framework, h.welcome.Executor
}

// Update reports a task's status, unless the task is unknown or has ended.
func (h *ExecutorHost) Update(st offer.Status) {
	x := h.x
	i := slices.IndexFunc(x.tasks, func(t *execTask) bool { return t.id == st.TaskID && !t.ended })
	if i < 0 || !x.c.running {
		return
	}
	if st.State.Terminal() {
		exit := offer.Exit{Code: 1}
		switch st.State {
		case offer.Finished:
			exit = offer.Exit{}
		case offer.Killed:
			exit = offer.Exit{Signal: 15}
		}
		x.tasks[i].ended = true
		x.s.w.history.exited(x.s, x.key(x.tasks[i]), exit)
	}
	x.send(st)
}

// Message sends bytes to the framework.
func (h *ExecutorHost) Message(data []byte) error {
	x := h.x
	if x.conn == 0 {
		return errors.New("executor: message: the slave is not connected")
	}
	x.s.runtime.say(x.s, x.conn, &message.ExecutorMessage{Data: slices.Clone(data)})
	return nil
}

// Now returns the time of the slave's machine.
func (h *ExecutorHost) Now() time.Time { return h.x.s.time() }

// After calls do later, if the process still runs.
func (h *ExecutorHost) After(d time.Duration, do func() error) {
	h.x.s.w.after(max(d, 0), func() { h.call(do) })
}
