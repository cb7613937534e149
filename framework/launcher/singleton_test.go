package launcher_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/resource"
)

// None of the jobs lists another, as when all calls of sbatch are at the same moment.
func TestSingleton_WaitsForJobsThatItDoesNotList(t *testing.T) {
	t.Parallel()
	singleton := func(id, user, command string) launcher.Task {
		task := timedJob(id, command)
		task.Task.Name = "chain"
		task.Task.Labels = []resource.Label{{Key: "slurm.singleton", Value: "yes"}, {Key: "slurm.user", Value: user}}
		return task
	}
	x := newFleet(t, 2, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	array := singleton("array", "ann", "5m")
	array.Array = &launcher.Array{Last: 1}
	last := singleton("last", "ann", "1s")
	last.AfterFailure = []string{"first"}
	for _, task := range []launcher.Task{singleton("first", "ann", "5m fails"), array, last, singleton("other", "bob", "1s")} {
		require.NoError(t, x.submit(0, task))
	}
	x.restart(0)
	x.Run(time.Minute)
	require.Equal(t, job.Succeeded, x.inspect(0, "other").State)
	require.Equal(t, job.Blocked, x.inspect(0, "array").State)

	require.NoError(t, x.submit(0, array, last), "the same content")
	last.AfterFailure = nil
	require.ErrorIs(t, x.submit(0, last), launcher.ErrIDReused)

	x.wait(0, "first")
	x.Run(time.Minute)
	require.Equal(t, map[job.State]int{job.Running: 2}, x.inspect(0, "array").Children)
	require.Equal(t, job.Blocked, x.inspect(0, "last").State)
	result := x.wait(0, "last")
	require.NoError(t, result.Err())
}

// The restore forgets the end of the first job, which therefore runs again. The limit is that of sbatch.
func TestSingleton_RolledBackJobWaitsForItsSuccessor(t *testing.T) {
	t.Parallel()
	st := store.InCluster()
	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	first, second := timedJob("first", "20s"), timedJob("second", "10m")
	first.Limit = &launcher.Limit{Key: "singleton", Running: 1}
	second.Limit = first.Limit
	second.AfterAny = []string{"first"}
	require.NoError(t, x.submit(0, first, second))
	x.Run(5 * time.Second)
	saved := snapshot(t, x, st)
	x.Run(time.Minute)

	x.cfg = launcher.Config{Store: saved, Paused: true}
	x.restart(0)
	require.NoError(t, x.call(0, launcher.Request{Resume: true}).err)
	require.NoError(t, x.wait(0, "first").Err())
	require.NoError(t, x.wait(0, "second").Err())
	require.Len(t, x.runs("first"), 2)
	require.GreaterOrEqual(t, x.runs("first")[1].Began, x.runs("second")[0].Ended)
}

// The limit is free while the first job is requeued and held, so only the dependency keeps the order.
func TestSingleton_WaitsForRequeuedPredecessor(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	for _, id := range []string{"first", "second"} {
		task := timedJob(id, "1m")
		task.Task.Name = "chain"
		task.Task.Labels = []resource.Label{{Key: "slurm.singleton", Value: "yes"}, {Key: "slurm.user", Value: "ann"}}
		task.Limit = &launcher.Limit{Key: "singleton", Running: 1}
		require.NoError(t, x.submit(0, task))
		require.NoError(t, x.submit(0, task), "the same content")
	}
	x.Run(10 * time.Second)
	x.admin(0, queue.Admin{Op: queue.Hold, ID: "first"})
	x.admin(0, queue.Admin{Op: queue.Requeue, ID: "first"})
	x.Run(5 * time.Minute)
	require.Equal(t, job.ReasonHeld, x.inspect(0, "first").Reason)
	require.Equal(t, job.Blocked, x.inspect(0, "second").State)
	x.admin(0, queue.Admin{Op: queue.Release, ID: "first"})
	require.NoError(t, x.wait(0, "second").Err())
}
