package slavecore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// registered returns the world of a slave that its master has welcomed.
func registered(t *testing.T, cfg func(*Config)) *world {
	w := newWorld(t)
	cfg(&w.cfg)
	w.boot()
	w.conn = 1
	w.step(Connected{Conn: 1})
	w.master(&message.SlaveRegistered{ID: "s-1"})
	return w
}

// again is what the slave says when it registers again, and about how many bytes that has for a master.
func (w *world) again() (tasks []message.SlaveTask, bytes int) {
	for _, e := range w.core.Step(w.now, Connected{Conn: 2}, nil) {
		if s, is := e.(Send); is {
			m := s.Message.(*message.SlaveReregister)
			tasks = append(tasks, m.Tasks...)
			for i := range m.Tasks {
				bytes += offercheck.SizeOfTask(&m.Tasks[i].Task) + message.SizeOfStatus(&m.Tasks[i].Status)
			}
			for i := range m.Executors {
				bytes += offercheck.SizeOfExecutor(&m.Executors[i].Executor)
			}
		}
	}
	return tasks, bytes
}

// Only a time with a monotonic reading is safe from a change of the date. A wrong age makes the
// planner count on a task's end too early, and preempt for a demand that then does not fit.
func TestRecover_MeasuresAgeByTheMonotonicClock(t *testing.T) {
	w := registered(t, func(*Config) {})
	w.master(&message.Launch{Framework: offer.Framework{ID: "f"}, Role: "*", Tasks: []offer.Task{{ID: "t", Function: "x"}}})
	accepted := w.now
	w.now = time.Now()
	w.boot()

	at := w.core.task("f", "t").at
	require.True(t, at.Equal(accepted))
	require.Contains(t, at.String(), " m=")
}

// A registration that does not fit a frame, or is more than a master takes, keeps a slave out of the cluster with everybody's tasks.
func TestWhateverASlaveHoldsItCanRegisterAgain(t *testing.T) {
	function := func(id int) offer.Task { return offer.Task{ID: offer.TaskID(fmt.Sprint(id)), Function: "x"} }
	launch := func(w *world, tasks ...offer.Task) {
		w.master(&message.Launch{Framework: offer.Framework{ID: "f"}, Role: "*", Tasks: tasks})
	}
	t.Run("data", func(t *testing.T) {
		w := registered(t, func(*Config) {})
		data := make([]byte, offer.MaxTaskBytes/2)
		for i := range 100 {
			task := function(i)
			task.Data = data
			launch(w, task)
		}
		tasks, bytes := w.again()
		require.Len(t, tasks, 100)
		require.Less(t, bytes, 1<<20)
	})
	t.Run("how it is found", func(t *testing.T) {
		w := registered(t, func(*Config) {})
		task := function(1)
		task.Discovery = &offer.Discovery{Name: "cart", Ports: []offer.DiscoveryPort{{Number: 31000}}}
		launch(w, task)
		tasks, _ := w.again()
		require.Equal(t, task.Discovery, tasks[0].Task.Discovery)
	})
	t.Run("names", func(t *testing.T) {
		w := registered(t, func(c *Config) { c.MaxDescribed = 100_000 })
		for i := range 20 {
			task := function(i)
			task.Name = strings.Repeat("x", 10_000)
			launch(w, task)
		}
		tasks, bytes := w.again()
		require.Len(t, tasks, 9, "the others are refused")
		require.Less(t, bytes, 110_000)
	})
	t.Run("tasks that have ended", func(t *testing.T) {
		w := registered(t, func(c *Config) { c.MaxTasks = 4 })
		for i := range 20 {
			launch(w, function(i))
			if task := w.core.task("f", offer.TaskID(fmt.Sprint(i))); task != nil && !task.answerOnly {
				w.step(Exited{Container: task.container, Known: true}) // and nobody acknowledges it
			}
		}
		tasks, _ := w.again()
		require.Len(t, tasks, 8)
	})
	t.Run("an executor's update", func(t *testing.T) {
		w := registered(t, func(*Config) {})
		launch(w, offer.Task{ID: "a", Executor: &offer.Executor{ID: "e", Function: "x"}})
		w.step(FromExecutor{Conn: 1, Message: &message.ExecutorSubscribe{Framework: "f", Executor: "e", Token: w.tokens["f/e"]}})
		w.step(FromExecutor{Conn: 1, Message: &message.ExecutorUpdate{Status: offer.Status{TaskID: "a", State: offer.Running, UUID: offer.UUID{1},
			Message: strings.Repeat("x", message.MaxUpdateBytes), Container: &offer.Container{Sandbox: strings.Repeat("x", 1<<20)}}}})
		tasks, bytes := w.again()
		require.Equal(t, offer.Running, tasks[0].Latest)
		require.Less(t, bytes, 4096)
	})
}

// A new leader learns what it needs to plan preemptions, and its reason reaches the victim's status.
func TestPreemptionDetails(t *testing.T) {
	w := registered(t, func(*Config) {})
	task := offer.Task{ID: "a", Function: "x", Priority: 7, Gang: "g", Budget: offer.Budget{Name: "web"}, MaxCompletion: time.Hour,
		Kill: offer.KillPolicy{Grace: time.Minute}}
	w.master(&message.Launch{Framework: offer.Framework{ID: "f"}, Role: "*", Tasks: []offer.Task{task}})
	running := w.core.task("f", "a")
	w.step(Started{Container: running.container, PID: 1})
	w.now = w.now.Add(3 * time.Second)
	w.master(&message.Kill{Framework: "f", Task: "a", Reason: offer.ReasonContainerPreempted, Message: "for role prod"})
	w.master(&message.Kill{Framework: "f", Task: "a"})
	w.step(Exited{Container: running.container, Known: true, Exit: offer.Exit{Signal: 15}})
	last := running.stream.entries[len(running.stream.entries)-1].value.Status
	require.Equal(t, offer.Killed, last.State)
	require.Equal(t, offer.ReasonContainerPreempted, last.Reason)
	require.Equal(t, "for role prod", last.Message)

	tasks, _ := w.again()
	task.Function = ""
	require.Equal(t, task, tasks[0].Task)
	require.Equal(t, 3*time.Second, tasks[0].Elapsed)
}

func TestRegistration_IsNotRepeatedWithinTheGrace(t *testing.T) {
	w := registered(t, func(*Config) {})
	w.core.Step(w.now, Connected{Conn: 2, Grace: 5 * time.Second}, nil)

	w.core.Step(w.now.Add(5*time.Second), Tick{}, nil)
	require.Equal(t, 1, w.core.registration.attempts)
	w.core.Step(w.now.Add(7*time.Second), Tick{}, nil)
	require.Equal(t, 2, w.core.registration.attempts)
}
