package task_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
)

// impatient gives a part of itself a short time, and returns how that part has ended.
var impatient = task.Workflow("impatient", func(ctx context.Context, s scene) (string, error) {
	limited, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	step, forAnHour := flow.With(task.Options{Warm: true, Local: true}), scene{Do: "sleep", N: 3_600_000}

	var err error
	switch s.Do {
	case "step":
		_, err = step.Start(limited, "slow", forAnHour).Wait()
	case "map":
		_, err = step.Map(limited, "slow", []scene{forAnHour})
	case "sleep":
		err = task.Sleep(limited, "slow", time.Hour)
	case "signal":
		_, err = task.WaitSignal[int](limited, "slow", "never", 0)
	case "any":
		_, err = task.WaitAny(limited, "first", step.Start(limited, "slow", forAnHour))
	}
	if !errors.Is(err, context.DeadlineExceeded) {
		return "in time", err
	}

	if _, err := step.Start(limited, "late", scene{}).Wait(); !errors.Is(err, context.DeadlineExceeded) {
		return "the late step has run", err
	}
	return step.Start(ctx, "fallback", scene{}).Wait()
})

var slowParts = []string{"step", "map", "sleep", "signal", "any"}

func TestContextDeadline_EndsStepsAndWaits(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		for _, part := range slowParts {
			require.NoError(t, impatient.With(o).Submit(ctx, l, part, scene{Do: part}))
		}
		for _, part := range slowParts {
			out, err := impatient.Wait(ctx, l, part)
			require.NoError(t, err, part)
			require.Equal(t, "done", out, part)
		}
	})
}

func TestContextDeadline_Inline(t *testing.T) {
	for _, part := range slowParts {
		began := time.Now()
		run := &task.Inline{Now: began}
		out, err := impatient.RunInline(t.Context(), run, "", scene{Do: part})
		require.NoError(t, err, part)
		require.Equal(t, "done", out, part)
		require.LessOrEqual(t, run.Now.Sub(began), 200*time.Millisecond, part)
	}
}

// napsWithin counts the naps of 40 minutes that end before their context does, up to five.
func napsWithin(contextOf func(ctx context.Context) func() context.Context) func(context.Context, int) (int, error) {
	nap := task.Func("nap", func(ctx context.Context, _ string) (int, error) { return 0, task.Sleep(ctx, "nap", 40*time.Minute) })
	return func(ctx context.Context, _ int) (naps int, err error) {
		next := contextOf(ctx)
		for ; naps < 5; naps++ {
			if id := fmt.Sprint(naps); naps%2 == 0 {
				_, err = nap.Start(next(), id, strings.Repeat("x", 2*task.MaxChildInput)).Wait()
			} else {
				err = task.Sleep(next(), id, 40*time.Minute)
			}
			if errors.Is(err, context.DeadlineExceeded) {
				break
			} else if err != nil {
				return 0, err
			}
		}
		return naps, nil
	}
}

func TestContextDeadline_IsSharedByOneContext(t *testing.T) {
	limit := func(ctx context.Context, d time.Duration) context.Context {
		ctx, cancel := context.WithTimeout(ctx, d)
		t.Cleanup(cancel)
		return ctx
	}
	shared := napsWithin(func(ctx context.Context) func() context.Context {
		ctx = limit(ctx, 150*time.Minute)
		return func() context.Context { return task.WithHeader(ctx, "h", "v") }
	})
	eachOwn := napsWithin(func(ctx context.Context) func() context.Context {
		return func() context.Context { return limit(ctx, time.Hour) }
	})
	none := napsWithin(func(ctx context.Context) func() context.Context { return func() context.Context { return ctx } })
	timeout := task.Options{Timeout: 30 * time.Minute}

	for name, c := range map[string]struct {
		f    *task.Function[int, int]
		want int
	}{
		"shared":                  {task.Workflow("f", shared), 3},
		"shared in a Func":        {task.Func("f", shared), 3},
		"longer than the attempt": {task.Workflow("f", shared).With(timeout), 3},
		"one for each":            {task.Workflow("f", eachOwn), 5},
		"only the attempt's":      {task.Workflow("f", none).With(timeout), 5},
		"only a Func's attempt's": {task.Func("f", none).With(timeout), 5},
	} {
		run := &task.Inline{Now: time.Now()}
		naps, err := c.f.RunInline(limit(t.Context(), 35*time.Minute), run, "", 0)
		require.NoError(t, errors.Join(err, run.Close()), name)
		require.Equal(t, c.want, naps, name)
	}
}

func TestContextDeadline_WithAClockThatStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := task.Workflow("f", func(ctx context.Context, _ int) (int, error) {
			for i := range 3 {
				ctx, cancel := context.WithTimeout(ctx, time.Hour)
				defer cancel()
				if err := task.Sleep(ctx, fmt.Sprint(i), 40*time.Minute); err != nil {
					return 0, err
				}
			}
			return 0, nil
		})
		_, err := f.RunInline(t.Context(), &task.Inline{Now: time.Now()}, "", 0)
		require.NoError(t, err)
	})
}

func TestContextDeadline_SparesStoredStepsAndCleanups(t *testing.T) {
	large, deadline := strings.Repeat("word ", task.MaxChildInput), time.Now().Add(time.Hour)
	count := task.Func("count", func(_ context.Context, text string) (int, error) {
		deadline = time.Now().Add(-time.Hour) // for the replay
		return len(text), nil
	})
	f := task.Workflow("f", func(ctx context.Context, _ int) (int, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		n, err := count.Start(ctx, "count", large).Wait()
		if err != nil {
			return 0, err
		}
		return n, count.OnFailure(ctx, "undo", large)
	})

	run := &task.Inline{Now: time.Now()}
	defer run.Close()
	n, err := f.RunInline(t.Context(), run, "", 0)
	require.NoError(t, err)
	require.Equal(t, len(large), n)
}

func TestContextDeadline_SparesCallsOfRelease14(t *testing.T) {
	for origin, want := range map[string]string{"": "in time", `"checks_fields": true, "carried_over": true,`: "in time", `"checks_fields": true,`: "done"} {
		history := `{"meros_history": 1, ` + origin + ` "id": "a", "function": "impatient", "input": "{\"Do\": \"sleep\"}"}`
		out, err := impatient.RunInline(t.Context(), &task.Inline{Now: time.Now(), History: []byte(history)}, "", scene{})
		require.NoError(t, err)
		require.Equal(t, want, out, origin)
	}
}
