package task_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

var (
	flow   *task.Function[scene, string] // set in init, because it starts itself
	filler = task.Func("filler", func(_ context.Context, n int) (string, error) { return strings.Repeat(fmt.Sprint(n%10), 50_000), nil })
	grown  = task.Func("grown", func(_ context.Context, in map[string]int) (int, error) { return len(in), nil })
)

func init() { flow = task.Func("flow", runFlow) }

func runFlow(ctx context.Context, s scene) (string, error) {
	o := task.Options{Warm: s.Warm}
	switch s.Do {
	case "sleep":
		return "awake", task.Sleep(ctx, "nap", time.Duration(s.N)*time.Millisecond)
	case "signal":
		got, err := task.WaitSignal[int](ctx, "w", "count", time.Duration(s.N)*time.Millisecond)
		if errors.Is(err, task.ErrNoSignal) {
			return "timed out", nil
		}
		return fmt.Sprint(got.Payload, " from ", got.Sender), err
	case "race":
		children := []*task.Child[string]{flow.With(o).Start(ctx, "quick", scene{Do: "sleep"}), flow.With(o).Start(ctx, "slow", scene{Do: "sleep", N: 1e9})}
		i, err := task.WaitAny(ctx, "first", children...)
		if err != nil {
			return "", err
		}
		children[1-i].Cancel()
		if _, err = children[1-i].Wait(); errors.Is(err, task.ErrSuspended) {
			return "", err
		}
		return fmt.Sprint(i, " ", errors.Is(err, task.ErrKilled)), nil
	case "nested":
		return flow.With(o).Start(ctx, "inner", scene{Do: "signal"}).Wait()
	case "reused wait":
		if err := task.Sleep(ctx, "w", 0); err != nil {
			return "", err
		}
		_, _ = task.WaitSignal[int](ctx, "w", "count", 0)
	case "deploy": // as if a release had added a field after the first attempt
		in := map[string]int{"old": 1}
		if string(task.Attempt(ctx)) != task.ID(ctx) {
			in["new"] = 2
		}
		n, err := grown.With(o).Start(ctx, "child", in).Wait()
		return fmt.Sprint(n), err
	case "large results":
		var children []*task.Child[string]
		for i := range s.N {
			children = append(children, filler.With(task.Options{Warm: true}).Start(ctx, fmt.Sprint(i), i))
		}
		texts, err := task.WaitAll(children...)
		for i, text := range texts {
			if text != strings.Repeat(fmt.Sprint(i%10), 50_000) {
				return "", fmt.Errorf("child %d has returned %.20q", i, text)
			}
		}
		return fmt.Sprint(len(texts)), err
	}
	return "done", nil
}

func TestWaits(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, l := start(t)
		f := flow.With(o)
		for want, s := range map[string]scene{"awake": {Do: "sleep", N: 20}, "timed out": {Do: "signal", N: 1}, "0 true": {Do: "race"},
			"1": {Do: "deploy"}, "30": {Do: "large results", N: 30}} {
			s.Warm = o.Warm
			out, err := f.Call(ctx, l, s.Do, s)
			require.NoError(t, err, s.Do)
			require.Equal(t, want, out)
		}
		_, err := f.Call(ctx, l, "", scene{Do: "reused wait"})
		require.ErrorContains(t, err, `the wait "w" has ended`)
		_, err = header.Wait(ctx, l, "sleep")
		require.ErrorIs(t, err, task.ErrBadResult)
		require.ErrorContains(t, err, `the job is a call of "flow"`)
	})
}

// Beyond the first hundreds of children their results go to the file store, so no limit is reached.
func TestChildren_ResultsOfAnySize(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ctx, l := start(t)
	out, err := flow.Call(ctx, l, "", scene{Do: "large results", N: task.MaxChildResults/50_000 + 40})
	require.NoError(t, err)
	require.Equal(t, "375", out)
}

func TestChildren_ResultsInline(t *testing.T) {
	t.Parallel()
	out, err := flow.RunInline(t.Context(), nil, "", scene{Do: "large results", N: 30})
	require.NoError(t, err)
	require.Equal(t, "30", out)
}

func TestSignals(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	f := flow.With(task.Options{Warm: true})
	for _, id := range []string{"go", "http", "bad"} {
		require.NoError(t, f.Submit(ctx, l, id, scene{Do: "signal"}))
	}
	require.NoError(t, l.SendSignal(ctx, "go", job.Signal{Name: "count", Payload: []byte("7"), Sender: "ann"}))
	out, err := f.Wait(ctx, l, "go")
	require.NoError(t, err)
	require.Equal(t, "7 from ann", out)

	server := httptest.NewServer(l.Handler())
	defer server.Close()
	post := func(id, body string) string {
		answer, err := http.Post(server.URL+"/v1/jobs/"+id+"/send", "application/json", strings.NewReader(body))
		require.NoError(t, err)
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		return fmt.Sprint(answer.StatusCode, " ", string(text))
	}
	require.Contains(t, post("http", `{"name": "count", "payload": 8, "sender": "ann"}`), "400 ")
	require.Contains(t, post("nobody", `{"name": "count"}`), "404 ")
	require.Contains(t, post("http", `{"name": "count", "payload": 8}`), "200 ")
	out, err = f.Wait(ctx, l, "http")
	require.NoError(t, err)
	require.Equal(t, "8 from ", out)
	require.Contains(t, post("http", `{"payload": 8, "name": "count"}`), "200 ")
	require.Contains(t, post("http", `{"name": "count", "payload": 9}`), "409 ")

	require.NoError(t, l.SendSignal(ctx, "bad", job.Signal{Name: "count", Payload: []byte(`"x"`)}))
	_, err = f.Wait(ctx, l, "bad")
	require.ErrorContains(t, err, `cannot decode the signal "count" as int`)
}

func TestDeadline_EndsChildren(t *testing.T) {
	t.Parallel()
	ctx, l := start(t)
	f := flow.With(task.Options{Warm: true, Deadline: time.Second, Retry: &launcher.Retry{Failures: launcher.Forever},
		Labels: []resource.Label{{Key: "team", Value: "a"}}})
	_, err := f.Call(ctx, l, "outer", scene{Do: "nested", Warm: true})
	require.ErrorIs(t, err, task.ErrTimeout)
	require.ErrorContains(t, err, "deadline of 1s")
	page, err := l.List(ctx, job.Query{Filter: job.Filter{Parent: "outer"}})
	require.NoError(t, err)
	for _, child := range page.Jobs { // a slow machine may not have started it
		require.Equal(t, []any{job.Cancelled, "a"}, []any{child.State, child.Labels["team"]})
	}
}

func TestWaits_Inline(t *testing.T) {
	run := task.Inline{Signals: map[string][]job.Signal{"nested:inner": {{Name: "count", Payload: []byte("7"), Sender: "ann"}}}}
	for want, s := range map[string]scene{"awake": {Do: "sleep", N: 1e9}, "timed out": {Do: "signal", N: 1e9}, "0 false": {Do: "race"},
		"7 from ann": {Do: "nested"}} {
		out, err := flow.RunInline(t.Context(), &run, s.Do, s)
		require.NoError(t, err, s.Do)
		require.Equal(t, want, out)
	}
	require.Equal(t, []time.Duration{1e9 * time.Millisecond}, run.Calls["sleep"].Delays)
	_, err := flow.RunInline(t.Context(), nil, "x", scene{Do: "signal"})
	require.ErrorContains(t, err, `add the signal "count" to Inline.Signals["x"]`)
	require.ErrorContains(t, task.Sleep(t.Context(), "nap", 0), "only a running function")
}
