package launcher_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func (x *fleet) admin(i int, op queue.Admin) (d queue.Details) {
	x.t.Helper()
	answered := false
	var err error
	x.l[i].SendAdmin(op, func(a queue.Answer, failure error) {
		if answered, err = true, failure; a.Details != nil {
			d = *a.Details
		}
	})
	x.Until(time.Hour, func() bool { return answered })
	require.NoError(x.t, err)
	return d
}

func (x *fleet) inspect(i int, id string) job.Job {
	x.t.Helper()
	return x.admin(i, queue.Admin{Op: queue.Inspect, ID: id}).Jobs[0]
}

// mostAtOnce returns how many of the processes ran at the same time.
func mostAtOnce(runs []frameworktest.Process) (most int) {
	for _, p := range runs {
		n := 0
		for _, other := range runs {
			if !other.Began.After(p.Began) && other.Ended.After(p.Began) {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// A stand-by instance finds a failed job and repairs it, and a takeover loses none of its history.
func TestJobs_InspectAndRetryFromAStandBy(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 3, launcher.Config{}, frameworktest.Config{})
	flaky := timedJob("flaky", "1s fails")
	flaky.Retry, flaky.Task.Data = &launcher.Retry{Failures: 1, First: time.Minute}, []byte{0, 255}
	require.NoError(t, x.submit(1, flaky, timedJob("good", "1s")))
	x.Run(10 * time.Second)
	r := x.call(1, launcher.Request{Lookup: "flaky"})
	require.Equal(t, []any{false, job.BackingOff, offer.Failed, "exited with status 3"}, []any{r.Done, r.JobState, r.State, r.Message})
	require.WithinDuration(t, x.Now().Add(time.Minute), r.NextAttempt, 11*time.Second)

	x.f[0].Kill()
	require.Equal(t, job.Failed, x.wait(2, "flaky").JobState)
	require.False(t, x.runs("flaky")[1].Began.Before(r.NextAttempt))
	failed := job.Query{Filter: job.Filter{States: []job.State{job.Failed}}}
	for i := 1; i <= 2; i++ {
		page := x.admin(i, queue.Admin{Op: queue.List, Query: failed})
		require.Len(t, page.Jobs, 1)
		require.Equal(t, "exited with status 3", page.Jobs[0].Error)
		j := x.inspect(i, "flaky")
		require.Equal(t, job.Data{0, 255}, j.Input)
		require.Len(t, j.History, 2)
		require.Equal(t, "flaky.2", j.History[1].Task)
		require.NotEmpty(t, j.History[0].Hostname)
	}
	require.Equal(t, 1, x.admin(1, queue.Admin{Op: queue.RetryAll}).Changed)
	require.Equal(t, 4, x.wait(2, "flaky").Attempts)
	require.Len(t, x.runs("good"), 1)
}

// Limits, arrays, start times and periodic jobs hold while the leader dies again and again.
func TestJobs_RulesHoldThroughTakeovers(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{}, frameworktest.Config{})
	named := func(name string, i int, command string) launcher.Task {
		t := timedJob(fmt.Sprint(name, "-", i), command)
		t.Task.Name = name
		return t
	}
	began := x.Now()
	late, array := timedJob("late", "1s"), timedJob("array", "3s")
	late.Start, array.Array = began.Add(50*time.Second), &launcher.Array{First: 1, Last: 30, Parallel: 3}
	tasks := []launcher.Task{late, array}
	for i := range 20 {
		narrow, slow := named("narrow", i, "4s"), named("slow", i, "10ms")
		narrow.Limit, slow.Limit = &launcher.Limit{Key: "n", Running: 2}, &launcher.Limit{Key: "s", Starts: 4, Per: 20 * time.Second}
		tasks = append(tasks, narrow, slow)
	}
	require.NoError(t, x.submit(1, tasks...))
	x.admin(1, queue.Admin{Op: queue.SetPeriodic, Periodic: &job.Periodic{Name: "tick", Every: 2 * time.Second, Task: named("tick", 0, "10ms")}})
	for round := range 12 {
		x.Run(7*time.Second + time.Duration(round)*333*time.Millisecond)
		x.restart(round % 2)
	}
	x.admin(0, queue.Admin{Op: queue.DeletePeriodic, ID: "tick"})
	for _, task := range tasks {
		require.NoError(t, x.wait(0, string(task.Task.ID)).Err())
	}
	x.Run(5 * time.Second)

	require.False(t, x.runs("late")[0].Began.Before(late.Start))
	require.Len(t, x.runs("array"), 30)
	require.Equal(t, 3, mostAtOnce(x.runs("array")))
	require.Equal(t, map[job.State]int{job.Succeeded: 30}, x.inspect(1, "array").Children)
	require.Equal(t, 2, mostAtOnce(x.runs("narrow")))
	slow := x.runs("slow")
	require.Len(t, slow, 20)
	for i := 4; i < len(slow); i++ {
		require.Greater(t, slow[i].Began.Sub(slow[i-4].Began), 19*time.Second)
	}
	ticks := x.admin(1, queue.Admin{Op: queue.List, Query: job.Query{OldestFirst: true, Filter: job.Filter{Labels: map[string]string{"periodic": "tick"}}}}).Jobs
	require.Greater(t, len(ticks), 50)
	require.Len(t, x.runs("tick"), len(ticks))
	for i, j := range ticks {
		due := began.Truncate(2 * time.Second).Add(time.Duration(i+1) * 2 * time.Second)
		require.Equal(t, "tick"+due.UTC().Format("-20060102T150405Z"), j.ID)
	}
}

func TestJobs_PauseRecallsJobsAndOutlivesTakeover(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{}, frameworktest.Config{Slaves: 1})
	array := timedJob("a", "10s")
	array.Array = &launcher.Array{Last: 9}
	require.NoError(t, x.submit(1, array))
	x.Until(time.Minute, func() bool { return x.Running() == 4 })
	x.admin(1, queue.Admin{Op: queue.Pause, ID: "a"})
	require.NoError(t, x.call(1, launcher.Request{Tasks: []launcher.Task{timedJob("other", "1s")}, Wait: "other"}).Err())
	x.f[0].Kill()
	x.Run(time.Minute)
	require.Len(t, x.runs("a"), 4)
	require.Equal(t, `waits because "a" is paused`, x.inspect(1, "a_9").Why)
	x.admin(1, queue.Admin{Op: queue.Unpause, ID: "a"})
	require.NoError(t, x.wait(1, "a").Err())
}

// A caller that leaves kills the job only if it was the last, and the ID can then run again.
func TestJobs_AbandonedCall(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{}, frameworktest.Config{})
	call := launcher.Request{Tasks: []launcher.Task{timedJob("a", "1m")}, Wait: "a", CancelIfAbandoned: true}
	var leave []func()
	for _, l := range x.l {
		leave = append(leave, l.Send(call, func(launcher.Result, error) { t.Error("answered") }))
	}
	x.Run(10 * time.Second)
	leave[0]()
	x.Run(10 * time.Second)
	require.Equal(t, 1, x.Running())
	leave[1]()
	x.Until(10*time.Second, func() bool { return x.Running() == 0 })
	require.NoError(t, x.call(1, call).Err())
	require.Len(t, x.runs("a"), 2)
}

// Jobs of one kind share their description, and what Prepare does to one must not reach the others.
func TestJobs_PrepareChangesOneAttempt(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Prepare: func(task *offer.Task, _ launcher.Placed) error {
		task.Command.Environment = append(task.Command.Environment, offer.Variable{Name: "ID", Value: string(task.ID)})
		return nil
	}}, frameworktest.Config{})
	var tasks []launcher.Task
	for i := range 4 {
		tasks = append(tasks, timedJob("a", "1s"))
		tasks[i].Task.ID = offer.TaskID(fmt.Sprint("a", i))
	}
	require.NoError(t, x.submit(0, tasks...))
	x.Until(time.Minute, func() bool { return len(x.runs("a")) == 4 })
	for _, p := range x.runs("a") {
		require.Equal(t, []offer.Variable{{Name: "ID", Value: string(p.Task.ID)}}, p.Task.Command.Environment[8:], "behind those that describe the job")
	}
}

func TestJobs_PrepareMayCompleteATask(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Prepare: func(task *offer.Task, _ launcher.Placed) error {
		task.WorkingDir = "/srv/" + task.WorkingDir
		return nil
	}}, frameworktest.Config{})
	task := timedJob("a", "1s")
	task.Task.WorkingDir = "relative"
	require.NoError(t, x.submit(0, task))
	x.Until(time.Minute, func() bool { return len(x.runs("a")) == 1 })
	require.Equal(t, "/srv/relative", x.runs("a")[0].Task.WorkingDir)
}

func TestJobs_GangsAndArraysSayWhyTheyWait(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
	misspelled := func(id string) launcher.Task {
		task := timedJob(id, "1s")
		task.Task.Resources = resource.Must("cpu:1;mem:32")
		return task
	}
	array := misspelled("array")
	array.Array = &launcher.Array{First: 1, Last: 3, Parallel: 2}
	require.NoError(t, x.call(0, launcher.Request{Tasks: []launcher.Task{misspelled("one"), array},
		Groups: []launcher.Group{{ID: "gang", Tasks: []launcher.Task{misspelled("gang-0"), misspelled("gang-1")}}}}).err)
	x.Run(10 * time.Second)
	for _, id := range []string{"one", "gang", "array"} {
		assert.Contains(t, x.inspect(0, id).Why, `no slave has the resource "cpu"`, id)
	}
	listed := x.admin(0, queue.Admin{Op: queue.List, Query: job.Query{Filter: job.Filter{TopLevel: true}}}).Jobs
	require.Len(t, listed, 3)
	for _, j := range listed {
		assert.Contains(t, j.Why, `no slave has the resource "cpu"`, j.ID)
	}
}
