package task_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

type countdownState struct {
	Left    int
	Padding string
}

// countdown has a step in each round, and returns the result of the last. Its later inputs are as large as allowed.
var countdown = task.Workflow("countdown", func(ctx context.Context, s countdownState) (string, error) {
	receipt, err := chargeFee.Start(ctx, "fee", "paid").Wait()
	if err == nil {
		err = task.SaveCheckpoint(ctx, s.Left)
	}
	if err != nil || s.Left == 0 {
		return receipt, err
	}
	padding := strings.Repeat("x", task.MaxChildInput-len(`{"Left":0,"Padding":""}`))
	return "", task.Continue(ctx, countdownState{s.Left - 1, padding})
}).WithVersion(1)

func TestContinue_CallerGetsTheLastRoundsResult(t *testing.T) {
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, jobs := start(t)
		for range 2 { // the second call is a repeat
			out, err := countdown.With(o).Call(ctx, jobs, "a", countdownState{Left: 1})
			require.NoError(t, err)
			require.Equal(t, "paid in a:@1:fee", out)
		}

		ended, err := jobs.Inspect(ctx, "a")
		require.NoError(t, err)
		require.Equal(t, "0", string(ended.Checkpoint), "it was saved just before the end")

		step, err := jobs.Inspect(ctx, "a:@1:fee")
		require.NoError(t, err)
		require.Equal(t, o.Warm, step.Log().Task == "a.4", "a local step has the log of its workflow: %s", step.Log().Task)
	})
}

// The master's word that all instances know hashes must reach the queue.
func TestContinue_StoresSignalIDsAsHashes(t *testing.T) {
	t.Parallel()
	cluster, stored := clustertest.Start(t, clustertest.Config{}), store.InCluster()
	jobs, err := launcher.New(launcher.Config{Store: stored})
	require.NoError(t, err)
	ctx, ended := deadline(t), make(chan error, 1)
	go func() { ended <- jobs.Run(ctx, cluster.Framework("functions")) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })

	require.NoError(t, subscription.Submit(ctx, jobs, "ann", Month{Number: 7}))
	require.NoError(t, jobs.SendSignal(ctx, "ann", job.Signal{Name: "paid", ID: "paid-in-july", Payload: []byte("7")}))
	testenv.Eventually(t, "the next round has a step", func() bool {
		_, err := jobs.Lookup(ctx, "ann:@1:bill")
		return err == nil
	})

	listed := make(chan []store.Entry, 1)
	stored.List("launcher/task/ann", func(entries []store.Entry, _ error) { listed <- entries })
	entries := <-listed
	require.NotEmpty(t, entries)
	require.NotContains(t, string(entries[0].Value), "paid-in-july")
}

func TestContinue_Inline(t *testing.T) {
	loop := task.Workflow("loop", func(ctx context.Context, left int) (int, error) {
		if err := refundFee.OnFailure(ctx, "fee", ""); err != nil {
			return 0, err
		}
		if left == 0 {
			return 0, errors.New("declined")
		}
		chargeFee.Start(ctx, "fee", "")
		return 0, task.Continue(ctx, left-1)
	})

	run := new(task.Inline)
	_, err := loop.RunInline(t.Context(), run, "a", 2)
	require.ErrorContains(t, err, "declined")
	require.Len(t, run.Calls, 4)
	for _, id := range []string{"a:fee", "a:@1:fee", "a:@2:fee~cleanup"} {
		require.Contains(t, run.Calls, id)
	}

	run = new(task.Inline)
	_, err = loop.RunInline(t.Context(), run, "a", -1)
	require.ErrorContains(t, err, "after 1000 inline rounds")
	require.Equal(t, 1001, len(run.Calls), "no clean-up has run")
}

func TestContinue_InlineForgetsDefaultSignalIDs(t *testing.T) {
	count := task.Workflow("count", func(ctx context.Context, n int) (int, error) {
		if _, err := task.WaitSignal[bool](ctx, "w", "paid", 24*time.Hour); err != nil {
			return n, nil
		}
		return 0, task.Continue(ctx, n+1)
	})
	for id, want := range map[string]int{"": 3, "may": 1} {
		run := &task.Inline{Now: time.Now(), Signals: map[string][]job.Signal{}}
		for hour := range time.Duration(3) {
			run.Signals["a"] = append(run.Signals["a"], job.Signal{Name: "paid", ID: id, Time: run.Now.Add(hour * time.Hour)})
		}
		got, err := count.RunInline(t.Context(), run, "a", 0)
		require.NoError(t, err)
		require.Equal(t, want, got, id)
	}
}

func TestContinue_BadInputParks(t *testing.T) {
	for want, next := range map[string]any{
		"is of type string":        "text",
		`unknown field "Customer"`: Month{},
		"cannot encode":            make(chan int),
		"allowed: at most 24576":   countdownState{Padding: strings.Repeat("x", task.MaxChildInput)},
	} {
		f := task.Workflow("f", func(ctx context.Context, _ countdownState) (int, error) { return 0, task.Continue(ctx, next) })
		_, err := f.RunInline(t.Context(), nil, "a", countdownState{})
		require.ErrorContains(t, err, "would be parked")
		require.ErrorContains(t, err, want)
	}
}

func TestContinue_NeedsAWorkflow(t *testing.T) {
	require.ErrorContains(t, task.Continue(t.Context(), 1), "only a running workflow")

	plain := task.Func("plain", func(ctx context.Context, n int) (int, error) {
		_ = task.Continue(ctx, n)
		return 0, nil
	})
	_, err := plain.RunInline(t.Context(), nil, "a", 0)
	require.ErrorContains(t, err, "allowed: a task.Workflow")
}
