package task_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Twenty calls with the default resources run at once on four cpus.
func TestConcurrency_CallsShareResources(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	f, g := obey.With(task.Options{Warm: true, Concurrency: 5}), newGate(t)
	var releases []func()
	for i := range 20 {
		require.NoError(t, f.Submit(ctx, l, strconv.Itoa(i), g.order("hold")))
		_, release := g.arrival()
		releases = append(releases, release)
	}
	for i, release := range releases {
		release()
		_, err := f.Wait(ctx, l, strconv.Itoa(i))
		require.NoError(t, err)
	}
}

func TestConcurrency_TasksAreTheCallers(t *testing.T) {
	f := obey.With(task.Options{Warm: true, Concurrency: 100})
	first, err := f.Task("a", order{})
	require.NoError(t, err)
	first.Task.Limits[0].Amount = offer.NoLimit
	second, err := f.Task("b", order{})
	require.NoError(t, err)
	require.False(t, first.Task.Resources.Same(second.Task.Resources))
	require.EqualValues(t, 1000, second.Task.Limits[0].Amount, "each task has its own limits")
}

func TestConcurrency_Options(t *testing.T) {
	call, err := obey.With(task.Options{Warm: true, Concurrency: 100}).Task("a", order{})
	require.NoError(t, err)
	require.Equal(t, "cpus:0.01;mem:1.28", call.Task.Resources.String())
	require.Equal(t, []offer.Limit{{Name: resource.CPUs, Amount: 1000}, {Name: resource.Mem, Amount: 128_000}}, call.Task.Limits)
	larger, err := obey.With(task.Options{Warm: true, Concurrency: 100, Resources: resource.Must("cpus:1;mem:256")}).Task("b", order{})
	require.NoError(t, err)
	require.NotEqual(t, call.Task.Executor.ID, larger.Task.Executor.ID)

	for want, o := range map[string]task.Options{
		"at least 1":           {Warm: true, Concurrency: -1},
		"together with Warm":   {Concurrency: 2},
		"cpus:1: at most 1000": {Warm: true, Concurrency: 1001},
		`has "gpus"`:           {Warm: true, Concurrency: 2, Resources: resource.Must("cpus:1;gpus:1")},
	} {
		require.ErrorContains(t, o.Validate(), want)
	}
}
