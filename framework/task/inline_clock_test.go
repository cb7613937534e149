package task_test

import (
	"cmp"
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

var (
	clockStart = time.Unix(1e9, 0)
	alwaysDown = task.Func("always-down", func(context.Context, int) (int, error) { return 0, errors.New("503") })
)

func flowOf(body func(context.Context) error) *task.Function[int, int] {
	return task.Workflow("flow", func(ctx context.Context, _ int) (int, error) { return 0, body(ctx) })
}

func TestInlineClock_TimerBeatsAFailingStep(t *testing.T) {
	const timeout = 90 * 24 * time.Hour
	for _, giveUp := range []bool{true, false} {
		run := &task.Inline{Now: clockStart}
		_, err := flowOf(func(ctx context.Context) error {
			a, b := alwaysDown.Start(ctx, "a", 0), alwaysDown.Start(ctx, "b", 0)
			_, err := task.WaitFirst(ctx, "race", task.Race{Children: []task.AnyChild{a, b}, Timeout: timeout})
			a.Cancel()
			if giveUp {
				b.Cancel()
			}
			return err
		}).RunInline(t.Context(), run, "w", 0)

		require.Equal(t, timeout, run.Now.Sub(clockStart))
		require.Empty(t, run.Calls["w:a"].Delays)
		if giveUp {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, `"w:b" of always-down: would be retried without end, because its error is not permanent: 503`)
		}
	}
}

func TestInlineClock_DeadlinesAndCleanups(t *testing.T) {
	run := &task.Inline{Now: clockStart}
	step := alwaysDown.With(task.Options{Deadline: time.Minute, Retry: &launcher.Retry{First: 25 * time.Second, Factor: 1}})
	_, err := flowOf(func(ctx context.Context) error {
		if err := alwaysDown.OnFailure(ctx, "undo", 0); err != nil {
			return err
		}
		_, err := step.Start(ctx, "a", 0).Wait()
		return err
	}).RunInline(t.Context(), run, "w", 0)

	require.ErrorContains(t, err, "deadline of 1m0s; last error: 503")
	require.ErrorIs(t, run.Calls["w:a"].Err, task.ErrTimeout)
	require.Equal(t, 3, run.Calls["w:a"].Attempts)
	require.ErrorIs(t, run.Calls["w:undo~cleanup"].Err, task.ErrTimeout)
	require.Equal(t, time.Minute+time.Hour, run.Now.Sub(clockStart))
}

func TestInlineClock_EqualSignalsCountOnce(t *testing.T) {
	twice := flowOf(func(ctx context.Context) error {
		if _, err := task.WaitSignal[any](ctx, "first", "ok", time.Hour); err != nil {
			return err
		}
		_, err := task.WaitSignal[any](ctx, "second", "ok", time.Hour)
		return err
	})
	after := func(second job.Signal) error {
		run := &task.Inline{Now: clockStart, Signals: map[string][]job.Signal{"w": {{Name: "ok", Payload: []byte(`{"a":1}`)}, second}}}
		_, err := twice.RunInline(t.Context(), run, "w", 0)
		return err
	}
	require.ErrorContains(t, after(job.Signal{Name: "ok", Payload: []byte(`{ "a": 1 }`)}), task.ErrNoSignal.Error())
	require.NoError(t, after(job.Signal{Name: "ok", ID: "other"}))
	require.ErrorIs(t, after(job.Signal{Name: "ok", Payload: []byte("2")}), launcher.ErrIDReused)
}

func TestRunInline_StepWithAnUnstorableResultRunsOnce(t *testing.T) {
	mail := task.Func("mail", func(context.Context, int) (float64, error) { return math.NaN(), nil })
	var run task.Inline
	_, err := flowOf(func(ctx context.Context) error {
		_, err := mail.Start(ctx, "mail", 0).Wait()
		return err
	}).RunInline(t.Context(), &run, "w", 0)

	require.ErrorIs(t, err, task.ErrBadResult)
	require.ErrorContains(t, err, "has already run, and would be parked")
	require.Equal(t, 1, run.Calls["w:mail"].Attempts)
}

func TestRunInline_StepRestartsOnlyTheChildrenThatItPassesOn(t *testing.T) {
	runs := map[string]int{}
	failOnce := func(_ context.Context, id string) (int, error) {
		runs[id]++
		if runs[id] == 1 {
			return 0, errors.New("503")
		}
		return 0, nil
	}
	mail, index, resize := task.Func("mail", failOnce), task.Func("index", failOnce), task.Func("resize", failOnce)
	step := task.Func("publish", func(ctx context.Context, _ int) (int, error) {
		optional, indexed := mail.Start(ctx, "mail", "mail"), index.Start(ctx, "index", "index")
		small, large := resize.Start(ctx, "small", "small"), resize.Start(ctx, "large", "large")
		_, _ = optional.Wait()
		_, indexErr := indexed.Wait()
		_, resizeErr := task.WaitAll(small, large)
		return 0, cmp.Or(resizeErr, indexErr)
	})

	var run task.Inline
	_, err := flowOf(func(ctx context.Context) error {
		_, err := step.Start(ctx, "publish", 0).Wait()
		return err
	}).RunInline(t.Context(), &run, "w", 0)

	require.NoError(t, err)
	require.Equal(t, map[string]int{"mail": 1, "index": 2, "small": 2, "large": 2}, runs)
	require.Equal(t, 6, run.Calls["w:publish"].Attempts, "it starts them, fails and restarts once for each function, and succeeds")
}
