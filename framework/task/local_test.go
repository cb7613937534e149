package task_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

// localChain gives each order to a local step, and returns its own last attempt and those of the steps.
var localChain = task.Workflow("local-chain", func(ctx context.Context, orders []order) (string, error) {
	attempts := string(task.Attempt(ctx))
	for i, in := range orders {
		out, err := obey.With(task.Options{Warm: true, Local: true}).Start(ctx, fmt.Sprint("s", i), in).Wait()
		if err != nil {
			return "", err
		}
		attempts += fmt.Sprint(" ", out.Attempt, "=", len(out.Text))
	}
	return attempts, nil
}).With(task.Options{Warm: true})

func TestLocal_StepsRunInTheWorkflowsAttempt(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	largest := order{Do: "grow", Size: task.MaxResult - 100, Text: strings.Repeat("y", task.MaxChildInput-100)}
	attempts, err := localChain.Call(ctx, jobs, "a", []order{{Text: "x"}, largest, {}})
	require.NoError(t, err)
	require.Equal(t, "a a:s0=1 a:s1=61340 a:s2=0", attempts)

	attempts, err = localChain.Call(ctx, jobs, "b", []order{{}, {Do: "fail once"}, {}})
	require.NoError(t, err)
	require.Equal(t, "b.2 b:s0=0 b:s1.2=0 b:s2=0", attempts)
}

func TestLocal_CancellationReachesTheStep(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	g := newGate(t)
	require.NoError(t, localChain.Submit(ctx, jobs, "a", []order{{}, g.order("hold")}))
	g.arrival()
	require.NoError(t, jobs.Cancel(ctx, "a"))
	await(ctx, t, jobs, "a", in(job.Cancelled))

	require.NoError(t, jobs.Retry(ctx, "a"))
	who, release := g.arrival()
	release()
	require.EqualValues(t, "a:s1.2", who.Attempt, "the local try is stored as the first attempt")
	_, err := localChain.Wait(ctx, jobs, "a")
	require.NoError(t, err)
}

func TestLocal_StepThatCrashesItsWorkerIsScheduled(t *testing.T) {
	t.Parallel()
	ctx, jobs := start(t)
	require.NoError(t, localChain.Submit(ctx, jobs, "a", []order{{Do: "exit", Size: 3}}))
	await(ctx, t, jobs, "a", in(job.Suspended))
	_, err := jobs.Inspect(ctx, "a:s0")
	require.NoError(t, err)
}
