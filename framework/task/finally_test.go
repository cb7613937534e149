package task_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var (
	noteEnding = task.Func("note-ending", describeEnding).With(task.Options{Warm: true})

	// noted succeeds after a signal, and fails without one.
	noted = task.Workflow("noted", func(ctx context.Context, timeout time.Duration) (string, error) {
		if err := noteEnding.Finally(ctx, "note", "it has"); err != nil {
			return "", err
		}
		s, err := task.WaitSignal[int](ctx, "w", "go", timeout)
		return strings.Repeat("x", s.Payload), err
	}).With(task.Options{Warm: true})
)

func describeEnding(ctx context.Context, prefix string) (string, error) {
	result, err := task.Ending[string](ctx)
	e, failed := errors.AsType[*task.Error](err)
	switch {
	case !failed:
		return fmt.Sprint(prefix, " returned ", len(result)), err
	case errors.Is(e, task.ErrKilled):
		return prefix + " been cancelled", nil
	case errors.Is(e, task.ErrTimeout):
		return prefix + " timed out", nil
	}
	return fmt.Sprint(prefix, " failed: ", e.Function, " ", e.ID), nil
}

func awaitSignalWait(t *testing.T, l *launcher.Launcher, id string) {
	testenv.Eventually(t, id+" waits", func() bool {
		j, _ := l.Inspect(t.Context(), id)
		return strings.Contains(j.Why, "the signal")
	})
}

func TestFinally_RunsAfterEachEnd(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	note := func(id string, end int) string {
		text, err := noteEnding.Wait(ctx, l, fmt.Sprint(id, ":note~end", end, "~cleanup"))
		require.NoError(t, err)
		return text
	}

	_, err := noted.Call(ctx, l, "a", -1)
	require.ErrorContains(t, err, task.ErrNoSignal.Error())
	require.Equal(t, "it has failed: noted a", note("a", 1))

	require.NoError(t, noted.Submit(ctx, l, "b", 0))
	awaitSignalWait(t, l, "b")
	require.NoError(t, l.Cancel(ctx, "b"))
	_, err = noted.Wait(ctx, l, "b")
	require.ErrorIs(t, err, task.ErrKilled)
	require.Equal(t, "it has been cancelled", note("b", 1))

	require.NoError(t, l.Retry(ctx, "b"))
	awaitSignalWait(t, l, "b")
	history, err := l.History(ctx, "b")
	require.NoError(t, err)
	signal := job.Signal{Name: "go", Payload: []byte("100000")} // the result is in the file store
	require.NoError(t, l.SendSignal(ctx, "b", signal))
	out, err := noted.Wait(ctx, l, "b")
	require.NoError(t, err)
	require.Len(t, out, 100_000)
	require.Equal(t, "it has returned 100000", note("b", 2))

	run := &task.Inline{History: history, Signals: map[string][]job.Signal{"b": {signal}}}
	defer run.Close()
	_, err = noted.RunInline(ctx, run, "", 0)
	require.NoError(t, err)
	require.NoError(t, run.Calls["b:note~end1~cleanup"].Err)
}

func TestFinally_Inline(t *testing.T) {
	var log []string
	record := task.Func("record", func(ctx context.Context, name string) (int, error) {
		text, err := describeEnding(ctx, name)
		if name == "undo" {
			require.ErrorContains(t, err, "no final call")
			text, err = name, nil
		}
		log = append(log, text)
		return 0, err
	})
	f := task.Workflow("f", func(ctx context.Context, round int) (string, error) {
		if round == 0 {
			if err := record.Finally(ctx, "once", "once"); err != nil {
				return "", err
			}
		}
		if err := record.Finally(ctx, "each", fmt.Sprint("round ", round)); err != nil {
			return "", err
		}
		if round < 2 {
			return "", task.Continue(ctx, round+1)
		}
		if err := record.OnFailure(ctx, "undo", "undo"); err != nil {
			return "", err
		}
		return "ok", task.Sleep(ctx, "nap", time.Hour)
	})

	_, err := f.RunInline(t.Context(), nil, "", 0)
	require.NoError(t, err)
	require.Equal(t, []string{"round 2 returned 2", "once returned 2"}, log)

	log = nil
	_, err = f.With(task.Options{Deadline: time.Minute}).RunInline(t.Context(), &task.Inline{Now: time.Now()}, "", 0)
	require.ErrorIs(t, err, task.ErrTimeout)
	require.Equal(t, []string{"undo", "round 2 timed out", "once timed out"}, log)
}

func TestFinally_RefusesMistakes(t *testing.T) {
	for want, ids := range map[string][]string{"is named twice": {"a", "a"}, `the ID of a final call is "a b"`: {"a b"}} {
		f := task.Workflow("f", func(ctx context.Context, _ int) (int, error) {
			for _, id := range ids {
				if err := noteEnding.Finally(ctx, id, ""); err != nil {
					return 0, err
				}
			}
			return 0, nil
		})
		_, err := f.RunInline(t.Context(), nil, "", 0)
		require.ErrorContains(t, err, want)
	}
	require.ErrorContains(t, noteEnding.Finally(t.Context(), "a", ""), "only a running function")
}
