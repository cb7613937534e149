package launcher_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/workflows"
	"github.com/meros-project/meros/offer/resource"
)

var roundSegment = regexp.MustCompile(`:@\d+`)

// useRounds follows useRealWorkers. Each call then runs its code three times, with the round as its input.
func (d *deployment) useRounds() {
	d.lastRound = 2
	d.env.Define = func(name string, run func(context.Context, int) (workflows.Result, error)) *task.Function[int, workflows.Result] {
		return task.Workflow(name, func(ctx context.Context, round int) (workflows.Result, error) {
			result, err := run(ctx, round)
			if err != nil || round == d.lastRound {
				return result, err
			}
			return nil, task.Continue(ctx, round+1)
		})
	}
}

// roundPrefix returns what precedes the keys of a round's steps in the ledger.
func roundPrefix(call string, round int) string {
	if round == 0 {
		return call
	}
	return fmt.Sprint(call, ":@", round)
}

// roundsOf returns the roundPrefix of each round that a call has run in.
func (d *deployment) roundsOf(call string) (earlier []string, present string) {
	if d.lastRound == 0 {
		return nil, call
	}
	for round := range d.real.envelopes[call].Round {
		earlier = append(earlier, roundPrefix(call, round))
	}
	return earlier, roundPrefix(call, len(earlier))
}

// The stories would also pass if no call continued.
func TestDeploys_PlaysRounds(t *testing.T) {
	code := workflows.Code{Name: "order", Statements: []workflows.Statement{{ID: "s0", Kind: workflows.Step, Local: true}}}
	inBubble(t, func(t *testing.T) {
		d := newDeployment(t, story{seed: 4, original: code, edited: code})
		d.awaitRest()
		require.Equal(t, map[string]int{"call0:s0": 1, "call0:@1:s0": 1, "call0:@2:s0": 1}, d.applied)
	})
}

// buildOf returns a build with a workflow and its steps.
func (d *deployment) buildOf(digest string, functions ...*task.Function[int, int]) *sim.Build {
	runners := map[string]inlinecall.Runner{}
	for _, f := range functions {
		runners[f.Name()] = runnerOf(d.t, f)
	}
	return d.build(digest, runners)
}

// startCall starts the launcher with the old build, and submits the call a.
func (d *deployment) startCall(f *task.Function[int, int]) {
	d.start()
	call, err := f.Task("a", 0)
	require.NoError(d.t, err)
	require.NoError(d.t, d.submit(0, call))
	d.Run(10 * time.Second)
}

func TestDeploys_VersionAppliesFromTheNextRound(t *testing.T) {
	var versions []int
	loop := task.Workflow("loop", func(ctx context.Context, round int) (int, error) {
		if err := task.Sleep(ctx, "nap", time.Minute); err != nil {
			return 0, err
		}
		versions = append(versions, task.Version(ctx))
		return 0, task.Continue(ctx, round+1)
	})
	d := newSite(t, story{seed: 1})
	d.oldBuild = d.buildOf("aaaaaaaaaaaa", loop.WithVersion(1))
	d.startCall(loop)

	d.rollOut(d.buildOf("bbbbbbbbbbbb", loop.WithVersion(2)))
	d.Until(time.Hour, func() bool { return len(versions) == 2 })
	require.Equal(t, []int{1, 2}, versions)
}

func TestDeploys_RetryCuresAStepThatFitsNoSlave(t *testing.T) {
	step := task.Func("step", func(_ context.Context, n int) (int, error) { return n, nil })
	asking := func(resources string) *task.Function[int, int] {
		return task.Workflow("order", func(ctx context.Context, n int) (int, error) {
			return step.With(task.Options{Resources: resource.Must(resources)}).Start(ctx, "x", n).Wait()
		})
	}
	d, broken := newSite(t, story{seed: 1}), asking("cpus:1;mem:64000")
	d.oldBuild = d.buildOf("aaaaaaaaaaaa", broken, step)
	d.startCall(broken)

	d.rollOut(d.buildOf("bbbbbbbbbbbb", asking("cpus:1;mem:64"), step))
	require.Equal(t, job.ReasonInfeasible, d.list(job.Filter{Parent: "a"})[0].Reason)
	d.request(queue.Admin{Op: queue.Retry, ID: "a"})
	require.NoError(t, d.wait(0, "a").Err())
	d.checkQueues()
}
