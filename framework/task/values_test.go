package task_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type payment struct {
	user  string
	cents int
}

func TestValues_WithoutExportedFieldsFail(t *testing.T) {
	t.Parallel()
	const want = "task_test.payment has no exported fields"
	paid := payment{"ann", 5}
	takes := task.Func("takes", func(context.Context, payment) (struct{}, error) { return struct{}{}, nil })
	_, err := takes.Task("a", paid)
	require.ErrorIs(t, err, task.ErrBadInput)
	require.ErrorContains(t, err, want)
	_, err = takes.RunInline(t.Context(), new(task.Inline), "a", payment{})
	require.NoError(t, err, "nothing is lost")

	returns := task.Func("returns", func(context.Context, struct{}) ([]payment, error) { return []payment{paid}, nil })
	_, err = returns.RunInline(t.Context(), new(task.Inline), "a", struct{}{})
	require.ErrorIs(t, err, task.ErrBadResult)
	require.ErrorContains(t, err, want)

	require.ErrorContains(t, task.SaveCheckpoint(t.Context(), paid), want)
}

func TestOptions_ReachTheTask(t *testing.T) {
	t.Parallel()
	made, err := obey.With(task.Options{Grace: time.Second, Lease: time.Minute}).Task("a", order{})
	require.NoError(t, err)
	require.Equal(t, []time.Duration{time.Second, time.Minute}, []time.Duration{made.Task.Kill.Grace, made.Task.Lease})
}

func TestWith_KeepsRetrySecretsAndLease(t *testing.T) {
	t.Parallel()
	once, secrets := &launcher.Retry{Losses: launcher.Never}, []offer.SecretRef{{Name: "key", Variable: "KEY"}}
	careful := obey.With(task.Options{Retry: once, Secrets: secrets, Lease: time.Minute, Priority: 3})
	after := func(second task.Options) []any {
		made, err := careful.With(second).Task("a", order{})
		require.NoError(t, err)
		return []any{made.Retry, len(made.Task.Secrets), made.Task.Lease, made.Priority}
	}
	require.Equal(t, []any{once, 1, time.Minute, 0}, after(task.Options{Timeout: time.Hour}))
	require.Equal(t, []any{once, 1, time.Duration(0), 0}, after(task.Options{Warm: true}))
	require.Equal(t, []any{&launcher.Retry{}, 0, time.Hour, 0},
		after(task.Options{Retry: &launcher.Retry{}, Secrets: []offer.SecretRef{}, Lease: time.Hour}))
}

func TestWith_KeepsTimeLimits(t *testing.T) {
	t.Parallel()
	limited := obey.With(task.Options{Timeout: time.Minute, Deadline: time.Hour, Heartbeat: time.Second})
	limitsOf := func(f *task.Function[order, reply]) []time.Duration {
		made, err := f.Task("a", order{})
		require.NoError(t, err)
		return []time.Duration{made.Task.MaxCompletion, made.Deadline, made.Heartbeat}
	}
	all, none := []time.Duration{time.Minute, time.Hour, time.Second}, []time.Duration{0, 0, 0}
	require.Equal(t, all, limitsOf(limited.With(task.Options{Priority: 1}).With(task.Options{Warm: true, Local: true})))
	require.Equal(t, []time.Duration{2 * time.Minute, 0, time.Second}, limitsOf(limited.With(task.Options{Timeout: 2 * time.Minute, Deadline: -1})))

	unlimited := task.Options{Timeout: -1, Deadline: -1, Heartbeat: -1}
	require.NoError(t, unlimited.Validate())
	require.Equal(t, none, limitsOf(limited.With(unlimited)))
	require.Equal(t, none, limitsOf(limited.With(unlimited).With(task.Options{})))
	require.Equal(t, none, limitsOf(obey.With(unlimited)))
	require.Equal(t, all, limitsOf(limited))
}

// A leader of release 14 compares a repeat exactly, as this one does for its own calls.
func TestWith_RepeatsACallWithoutTheKeptLimits(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, clustertest.Config{})
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	ctx, ended := deadline(t), make(chan error, 1)
	go func() { ended <- jobs.Run(ctx, cluster.Framework("functions")) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })

	last := task.Options{Priority: 1, Deadline: time.Hour}
	require.NoError(t, chargeFee.With(last).Submit(ctx, jobs, "a", ""))

	kept := chargeFee.With(task.Options{Timeout: time.Hour, Heartbeat: time.Hour}).With(last)
	require.NoError(t, kept.Submit(ctx, jobs, "a", ""))
	_, err = kept.Call(ctx, jobs, "a", "")
	require.NoError(t, err)
	require.ErrorIs(t, kept.Submit(ctx, jobs, "a", "other"), launcher.ErrIDReused)
	last.Timeout = time.Hour
	require.ErrorIs(t, chargeFee.With(last).Submit(ctx, jobs, "a", ""), launcher.ErrIDReused)
}

func TestWith_InheritsNothingInvalid(t *testing.T) {
	t.Parallel()
	once := launcher.Retry{Failures: 2, Losses: launcher.Never}
	grows := launcher.Retry{Failures: 2, MaxMemory: resource.Units(512), MemoryFactor: 3}
	fixed := launcher.Retry{Failures: 2}
	large := resource.Must("cpus:1;mem:1024")
	for name, tc := range map[string]struct {
		earlier launcher.Retry
		options task.Options
		want    launcher.Retry
	}{
		"Local":       {once, task.Options{Warm: true, Local: true}, once},
		"Borrow":      {once, task.Options{Borrow: true}, once},
		"MoreMemory":  {grows, task.Options{Resources: large}, fixed},
		"NoMemory":    {grows, task.Options{Resources: resource.Must("cpus:1")}, fixed},
		"LessMemory":  {grows, task.Options{}, grows},
		"SmallerPart": {grows, task.Options{Resources: large, Warm: true, Concurrency: 4}, grows},
	} {
		t.Run(name, func(t *testing.T) {
			first := obey.With(task.Options{Retry: &tc.earlier})
			made, err := first.With(tc.options).Task("a", order{})
			require.NoError(t, err)
			require.Equal(t, tc.want, *made.Retry)
			l, err := launcher.New(launcher.Config{})
			require.NoError(t, err)
			require.NoError(t, l.Submit(made))

			made, err = first.Task("a", order{})
			require.NoError(t, err)
			require.Equal(t, tc.earlier, *made.Retry)
		})
	}

	_, err := obey.With(task.Options{Retry: &once, Lease: time.Minute}).With(task.Options{Local: true}).Task("a", order{})
	require.ErrorContains(t, err, "only together with Warm")
}
