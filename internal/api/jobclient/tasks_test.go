package jobclient_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
)

func TestTasks_LocalStepHasItsWorkflowsTask(t *testing.T) {
	local, retry := job.Attempt{Number: 1, Task: "order.3"}, job.Attempt{Number: 2, Task: "order:pay.2"}
	for want, history := range map[string][]job.Attempt{"order.3": {local}, "order:pay.2": {local, retry}} {
		step := job.Job{ID: "order:pay", Parent: "order", Attempts: len(history), History: history}
		tasks, err := jobclient.New(nil).Tasks(t.Context(), step, 1)
		require.NoError(t, err)
		require.EqualValues(t, want, tasks[0].ID)
	}
}
