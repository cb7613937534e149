package launcher_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

func deployThreeSteps(t *testing.T) *deployment {
	code := workflows.Code{Name: "order", Statements: []workflows.Statement{
		{ID: "a", Kind: workflows.Step}, {ID: "b", Kind: workflows.Step}, {ID: "c", Kind: workflows.Step}}}
	return newDeployment(t, story{seed: 1, original: code, edited: code})
}

// endedBefore counts the jobs of some names that had ended when a job did.
func (d *deployment) endedBefore(id string, names ...string) (n int) {
	ended := d.wait(0, id).Ended
	for _, j := range d.list(job.Filter{Names: names}) {
		if j.State.Ended() && j.Ended.Before(ended) {
			n++
		}
	}
	return n
}

// The cluster runs 12 calls at a time.
func TestStepOrder_WorkflowsEndInTurn(t *testing.T) {
	testenv.Integration(t) // slow
	d := deployThreeSteps(t)
	var calls []launcher.Task
	for i := range 100 {
		call, err := d.client.Workflow.Task(fmt.Sprint("w", i), 0)
		require.NoError(t, err)
		calls = append(calls, call)
	}
	require.NoError(t, d.submit(0, calls...))
	for _, i := range []int{0, 20, 50} {
		require.Less(t, d.endedBefore(fmt.Sprint("w", i), "do-a", "do-b", "do-c"), 3*(i+24), "steps before workflow %d", i)
	}
}

func TestStepOrder_UrgentWorkflowPassesABacklog(t *testing.T) {
	d := deployThreeSteps(t)
	var backlog []launcher.Task
	for i := range 600 {
		call, err := d.client.Steps["do-a"].Task(fmt.Sprint("plain", i), workflows.Input{})
		require.NoError(t, err)
		backlog = append(backlog, call)
	}
	require.NoError(t, d.submit(0, backlog...))
	d.Run(3 * time.Second)
	urgent, err := d.client.Workflow.Task("urgent", 0)
	require.NoError(t, err)
	urgent.Priority = 100
	require.NoError(t, d.submit(0, urgent))
	require.Less(t, d.endedBefore("urgent", "do-a"), 450)
}
