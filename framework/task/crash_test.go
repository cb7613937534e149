package task_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var small = resource.Must("cpus:0.25;mem:128")

func TestWorker_CrashFailsOnlyTheCulprit(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	g, f := newGate(t), obey.With(task.Options{Warm: true, Resources: small})
	require.NoError(t, obey.With(task.Options{Warm: true, Worker: "apart"}).Submit(ctx, l, "apart", g.order("hold")))
	other, releaseOther := g.arrival()
	const good = 3
	for i := range good {
		require.NoError(t, f.Submit(ctx, l, fmt.Sprint("good-", i), g.order("hold")))
		g.arrival()
	}

	_, err := f.Call(ctx, l, "poison", order{Do: "poison", Text: "boom"})
	require.ErrorIs(t, err, task.ErrCrashed)
	processes := map[int]bool{}
	for range good {
		who, release := g.arrival()
		processes[who.PID] = true
		release()
	}
	require.Len(t, processes, good, "each suspect runs alone")
	for i := range good {
		out, err := f.Wait(ctx, l, fmt.Sprint("good-", i))
		require.NoError(t, err, "it has no retries, and needs none")
		require.EqualValues(t, fmt.Sprint("good-", i, ".2"), out.Attempt)
	}
	releaseOther()
	out, err := f.Wait(ctx, l, "apart")
	require.NoError(t, err)
	require.Equal(t, other, out)
}

func TestWorker_IgnoredTimeoutFailsOnlyThatCall(t *testing.T) {
	testenv.Integration(t) // it must keep ahead of a short real timeout
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Slave.ExecutorShutdownGrace = time.Millisecond }})
	l, _ := startLauncher(t, c)
	ctx, g, f := deadline(t), newGate(t), obey.With(task.Options{Warm: true})
	require.NoError(t, f.Submit(ctx, l, "good", g.order("hold")))
	g.arrival()
	deaf, err := f.With(task.Options{Warm: true, Timeout: 300 * time.Millisecond}).Task("deaf", newGate(t).order("hang"))
	require.NoError(t, err)
	deaf.Task.Kill.Grace = time.Millisecond
	r, err := l.Do(ctx, deaf)
	require.NoError(t, err)
	_, err = f.Result(r)
	require.ErrorIs(t, err, task.ErrTimeout)
	require.Equal(t, 1, r.Attempts)

	_, release := g.arrival()
	release()
	_, err = f.Wait(ctx, l, "good")
	require.NoError(t, err)
}

func TestCall_ExitZeroIsACrash(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		f := obey.With(o)
		first, err := f.Task("first", order{Do: "exit"})
		require.NoError(t, err)
		second, err := f.Task("second", order{})
		require.NoError(t, err)
		second.After = []string{"first"}
		require.NoError(t, l.Enqueue(ctx, first, second))
		_, err = f.Wait(ctx, l, "first")
		require.ErrorIs(t, err, task.ErrCrashed)
		r, err := l.Wait(ctx, "second")
		require.NoError(t, err)
		require.Equal(t, offer.Dropped, r.State)
	})
}

func TestCall_ContextHasTheDeadline(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		dir, err := meros.TempDir("task")
		require.NoError(t, err)
		defer os.RemoveAll(dir)
		require.NoError(t, os.Chmod(dir, 0o777)) // calls may run as another user
		seen := filepath.Join(dir, "seen")
		// On a busy machine the time may be over before the function begins.
		for o.Timeout = 200 * time.Millisecond; ; o.Timeout *= 2 {
			_, err := obey.With(o).Call(ctx, l, "", order{Do: "deadline", Text: seen})
			require.ErrorIs(t, err, task.ErrTimeout)
			if text, err := os.ReadFile(seen); err == nil {
				require.Equal(t, "true context deadline exceeded", string(text))
				return
			}
		}
	})
}

// A call that waits in a paused worker may have been replaced, so it does not start there.
func TestWorker_PausedWorkerStartsNoOldAttempt(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ctx, l := start(t)
	f := obey.With(task.Options{Warm: true})
	worker, err := f.Call(ctx, l, "first", order{})
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(worker.PID, syscall.SIGSTOP))
	testenv.Eventually(t, "the worker has stopped", func() bool { return proc.Stopped(worker.PID) })

	once := obey.With(task.Options{Warm: true, Retry: &launcher.Retry{Losses: launcher.Never}})
	require.NoError(t, once.Submit(ctx, l, "queued", order{}))
	await(ctx, t, l, "queued", in(job.Running)) // the call ages from its launch
	resume := time.AfterFunc(8*time.Second, func() { _ = syscall.Kill(worker.PID, syscall.SIGCONT) })
	defer resume.Stop()

	out, err := once.Call(ctx, l, "queued", order{})
	require.NoError(t, err)
	require.EqualValues(t, "queued.2", out.Attempt)
}
