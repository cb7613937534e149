package task_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// await returns a job once it meets a condition.
func await(ctx context.Context, t *testing.T, l *launcher.Launcher, id string, met func(job.Job) bool) job.Job {
	t.Helper()
	for j, err := range l.Watch(ctx, id) {
		require.NoError(t, err)
		if met(j) {
			return j
		}
	}
	require.FailNow(t, "the job has ended without meeting the condition", id)
	return job.Job{}
}

func in(state job.State) func(job.Job) bool { return func(j job.Job) bool { return j.State == state } }

// withTakeover starts a launcher, and returns a function that replaces it with another instance.
func withTakeover(t *testing.T) (l *launcher.Launcher, takeOver func() *launcher.Launcher) {
	c := clustertest.Start(t, clustertest.Config{})
	l, stop := startLauncher(t, c)
	return l, func() *launcher.Launcher {
		next, stopNext := startLauncher(t, c)
		stop()
		stop = stopNext
		return next
	}
}

// Six parents wait on a slave with four cpus.
func TestTakeover_SuspendedParents(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, g, f := deadline(t), newGate(t), script.With(o)
		l, takeOver := withTakeover(t)
		require.NoError(t, f.Submit(ctx, l, "held", scene{Do: "sum", N: 4, Warm: o.Warm, Gate: g.order("hold")}))
		_, release := g.arrival()
		await(ctx, t, l, "held", in(job.Suspended))
		require.NoError(t, l.PauseName(ctx, square.Name()))
		for i := range 6 {
			require.NoError(t, f.Submit(task.WithHeader(ctx, "path", "x"), l, fmt.Sprint(i), scene{Do: "sum", N: 3, Warm: o.Warm}))
		}
		for i := range 6 {
			await(ctx, t, l, fmt.Sprint(i), in(job.Suspended))
		}

		l = takeOver()
		require.NoError(t, l.ResumeName(ctx, square.Name()))
		release()
		for id, want := range map[string]string{"held": "14", "0": "5", "5": "5"} {
			out, err := f.Wait(ctx, l, id)
			require.NoError(t, err)
			require.Equal(t, want, out)
		}
		require.Equal(t, 1, await(ctx, t, l, "held:gate", in(job.Succeeded)).Attempts)
		require.Equal(t, "x>script>square", await(ctx, t, l, "0:2", in(job.Succeeded)).Headers["path"])
	})
}

func TestTakeover_ProgressAndCheckpoint(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		o.Retry = retried.Retry
		ctx, g, f := deadline(t), newGate(t), script.With(o)
		l, takeOver := withTakeover(t)
		require.NoError(t, f.Submit(ctx, l, "a", scene{Do: "crash", Gate: g.order("hold")}))
		_, release := g.arrival()
		p := await(ctx, t, l, "a", func(j job.Job) bool { return j.Checkpoint != nil }).Progress
		require.Equal(t, job.Progress{Done: 7, Total: 10, Note: "nearly", Time: p.Time}, *p)

		l = takeOver()
		release()
		out, err := f.Wait(ctx, l, "a")
		require.NoError(t, err)
		require.Equal(t, "resumed at 7", out)
	})
}

func TestTakeover_LimitByKey(t *testing.T) {
	t.Parallel()
	ctx, g := deadline(t), newGate(t)
	f := obey.With(task.Options{Warm: true}).LimitBy(func(in order) string { return fmt.Sprint(in.Size) }, launcher.Limit{Running: 1})
	l, takeOver := withTakeover(t)
	require.NoError(t, f.Submit(ctx, l, "first", g.order("hold")))
	_, release := g.arrival()
	require.NoError(t, f.Submit(ctx, l, "second", order{}))

	l = takeOver()
	_, err := f.Call(ctx, l, "other key", order{Size: 1})
	require.NoError(t, err)
	second, err := l.Inspect(ctx, "second")
	require.NoError(t, err)
	require.Equal(t, job.Waiting, second.State)
	release()
	_, err = f.Wait(ctx, l, "second")
	require.NoError(t, err)
}

func TestTakeover_StartTimesAndDependencies(t *testing.T) {
	t.Parallel()
	ctx := deadline(t)
	l, takeOver := withTakeover(t)
	_, err := square.At(time.Now().Add(-time.Hour)).Call(ctx, l, "past", 3)
	require.NoError(t, err)
	soon := time.Now().Add(time.Second)
	require.NoError(t, square.At(soon).Submit(ctx, l, "soon", 4))
	require.NoError(t, double.After("past", "soon").Submit(ctx, l, "sum", "past"))
	require.NoError(t, script.Submit(ctx, l, "postponed", scene{Do: "postpone", N: 3_600_000}))
	await(ctx, t, l, "postponed", func(j job.Job) bool { return !j.NextAttempt.IsZero() })

	l = takeOver()
	n, err := double.Wait(ctx, l, "sum")
	require.NoError(t, err)
	require.Equal(t, 18, n)
	require.False(t, await(ctx, t, l, "soon", in(job.Succeeded)).Started.Before(soon.Truncate(time.Millisecond)))
	postponed, err := l.Inspect(ctx, "postponed")
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(time.Hour), postponed.NextAttempt, 10*time.Minute)
	require.Contains(t, postponed.Error, "rate limited")
}

func TestTakeover_Periodic(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ctx, f := deadline(t), square.With(task.Options{Warm: true})
	l, takeOver := withTakeover(t)
	require.ErrorContains(t, f.Periodic(ctx, l, task.Schedule{Cron: "61 * * * *"}, 2), "61 * * * *")
	var done []job.Job
	for _, want := range []int{1, 4} {
		require.NoError(t, f.Periodic(ctx, l, task.Schedule{Every: time.Second}, 2))
		testenv.Eventually(t, "periodic calls", func() bool {
			page, err := l.List(ctx, job.Query{OldestFirst: true})
			require.NoError(t, err)
			done = page.Jobs
			return len(done) >= want
		})
		l = takeOver()
	}
	first, err := time.Parse("square-20060102T150405Z", done[0].ID)
	require.NoError(t, err)
	for i, j := range done {
		require.Equal(t, first.Add(time.Duration(i)*time.Second).Format("square-20060102T150405Z"), j.ID, "no miss and no double")
		n, err := f.Wait(ctx, l, j.ID)
		require.NoError(t, err)
		require.Equal(t, 4, n)
	}
}

func TestCall_GoesOnWhileOthersWait(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	g := newGate(t)
	require.NoError(t, obey.Submit(ctx, l, "a", g.order("hold")))
	_, release := g.arrival()
	impatient, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	_, err := obey.Call(impatient, l, "a", g.order("hold"))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	await(ctx, t, l, "a", in(job.Running)) // requests are carried out in order
	release()
	_, err = obey.Wait(ctx, l, "a")
	require.NoError(t, err)
}
