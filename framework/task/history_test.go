package task_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// journeyFunctions returns a workflow and its nested one, with an edit to their code.
func journeyFunctions(edit string) (outer *task.Function[string, int], inner *task.Function[string, int]) {
	text := func(original string) string {
		if original == edit {
			return "edited"
		}
		return original
	}
	inner = task.Func(text("leg"), func(ctx context.Context, _ string) (int, error) {
		signal, err := task.WaitSignal[int](ctx, text("gate"), text("boarding"), time.Hour)
		return signal.Payload, err
	})
	outer = task.Func(text("journey"), func(ctx context.Context, words string) (int, error) {
		if err := wordCount.OnFailure(ctx, text("undo"), "undo"); err != nil {
			return 0, err
		}
		if edit == "panic" {
			panic("edited")
		}
		large := strings.Repeat(text("word")+" ", 10_000) // so that it is in the file store
		count, err := wordCount.Start(ctx, text("count"), large+words).Wait()
		if err != nil || edit == "return" {
			return 0, err
		}
		seat, _ := inner.Start(ctx, "flight", "").Wait() // a fallback, which must not hide a mismatch
		tip, err := task.WaitSignal[int](ctx, "tip", "tip", 0)
		return count + seat + tip.Payload, err
	})
	return outer, inner
}

var journey, journeyLeg = journeyFunctions("")

func TestHistory_ContinuesInline(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	require.NoError(t, journey.Submit(ctx, l, "j", "two more"))
	require.NoError(t, l.SendSignal(ctx, "j", job.Signal{Name: "tip", Payload: []byte("300")}))
	testenv.Eventually(t, "the nested workflow waits", func() bool {
		j, _ := l.Inspect(ctx, "j:flight")
		return strings.Contains(j.Why, "boarding")
	})
	history, err := l.History(ctx, "j")
	require.NoError(t, err)
	_, err = l.History(ctx, "j:count")
	require.ErrorContains(t, err, "has ended")

	replay := func(edit string, history []byte) (*task.Inline, int, error) {
		run := &task.Inline{History: history, Signals: map[string][]job.Signal{"j:flight": {{Name: "boarding", Payload: []byte("40")}}}}
		defer run.Close()
		f, _ := journeyFunctions(edit)
		out, err := f.RunInline(ctx, run, "", "")
		return run, out, err
	}
	run, out, err := replay("", []byte("\uFEFF"+strings.ReplaceAll(string(history), "\n", "\r\n")))
	require.NoError(t, err)
	require.Equal(t, 10_342, out)
	require.NotContains(t, run.Calls, "j:count", "a step that has ended does not run again")

	for edit, want := range map[string]string{
		"journey":  `it is of a call of "journey"`,
		"leg":      `step "flight" was stored as a call of "leg"`,
		"word":     `step "count" was stored with another input`,
		"boarding": `in "j:flight", wait "gate" was stored as a wait for the signal "boarding"`,
		"panic":    `before step "count"`,
		"count":    `no longer reaches step "count"`,
		"return":   `no longer reaches step "flight"`,
		"gate":     `no longer reaches wait "gate"`,
		"undo":     `no longer reaches clean-up "undo"`,
	} {
		run, _, err := replay(edit, history)
		require.ErrorIs(t, err, task.ErrHistoryMismatch, edit)
		require.ErrorContains(t, err, want)
		require.NotContains(t, run.Calls, "j:undo~cleanup")
	}
	for _, notAHistory := range []string{"", "{}", "null"} {
		_, _, err = replay("", []byte(notAHistory))
		require.ErrorContains(t, err, "meros batch history")
	}
}
