package task_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

func TestRunInline_RecordsCalls(t *testing.T) {
	t.Parallel()
	var run task.Inline
	for _, s := range []scene{{Do: "resume"}, {Do: "postpone", N: 60_000}, {Do: "catch"}} {
		_, err := script.With(retried).RunInline(t.Context(), &run, s.Do, s)
		require.NoError(t, err)
	}
	require.Equal(t, []job.Progress{{Done: 1, Total: 10, Note: "begun"}, {Done: 7, Total: 10, Note: "nearly"}}, run.Calls["resume"].Progress)
	require.Equal(t, []time.Duration{time.Minute}, run.Calls["postpone"].Delays)
	require.ErrorContains(t, run.Calls["catch:bad"].Err, "-1 is negative")

	_, err := square.RunInline(t.Context(), &run, "three", 3)
	require.NoError(t, err)
	n, err := double.After("three").RunInline(t.Context(), &run, "", "three")
	require.NoError(t, err)
	require.Equal(t, 18, n)
	_, err = double.RunInline(t.Context(), &run, "", "three")
	require.ErrorContains(t, err, "name it in After")
	_, err = square.Start(t.Context(), "a", 1).Wait()
	require.ErrorContains(t, err, "only a running function can start a child")
}

func TestChildren_Limit(t *testing.T) {
	t.Parallel()
	var run task.Inline
	_, err := script.RunInline(t.Context(), &run, "", scene{Do: "sum", N: task.MaxChildren + 1})
	require.Len(t, run.Calls, 1, "no child runs")
	require.ErrorContains(t, err, "(allowed: at most 5000); use Function.Map")
}

func TestHeartbeat_EachSignOfLifeCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := task.Func("slow", func(ctx context.Context, silence time.Duration) (int, error) {
			for _, sign := range []func(){func() { task.Heartbeat(ctx) }, func() { task.Progress(ctx, 1, 2, "") }, func() { _ = task.SaveCheckpoint(ctx, 1) }} {
				time.Sleep(50 * time.Second)
				sign()
			}
			time.Sleep(silence) // ignores its context
			return 0, nil
		}).With(task.Options{Heartbeat: time.Minute})
		_, err := f.RunInline(t.Context(), nil, "", 50*time.Second)
		require.NoError(t, err)
		began := time.Now()
		_, err = f.RunInline(t.Context(), nil, "", time.Hour)
		require.ErrorIs(t, err, task.ErrHung)
		require.Equal(t, (150+60+3)*time.Second, time.Since(began))
		time.Sleep(time.Hour) // the bubble ends only with the abandoned goroutine
	})
}

func TestSetup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int64
		v := task.Setup(func(context.Context) (string, error) {
			time.Sleep(time.Minute)
			switch tries.Add(1) {
			case 1:
				return "", errors.New("the database is down")
			case 2:
				panic("boom")
			}
			return fmt.Sprint("pool ", tries.Load()), nil
		})
		_, err := v.Get(t.Context())
		require.EqualError(t, err, "task: set-up of string: the database is down")
		_, err = v.Get(t.Context())
		require.ErrorContains(t, err, "panic: boom")
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = v.Get(impatient)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		for ctx, want := range map[context.Context]string{t.Context(): "pool 3", context.Background(): "pool 3", v.With(t.Context(), "fake"): "fake"} {
			got, err := v.Get(ctx)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	})
}
