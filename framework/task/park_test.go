package task_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

var panicsOnce = task.Func("panics-once", func(ctx context.Context, _ int) (int, error) {
	if err := task.Sleep(ctx, "nap", 0); err != nil {
		return 0, err
	}
	if found, _ := task.LoadCheckpoint(ctx, new(bool)); !found {
		_ = task.SaveCheckpoint(ctx, true)
		explode("boom")
	}
	return task.Version(ctx), nil
}).WithVersion(3).ParkOnPanic()

func TestPark_IsAProblemUntilARetry(t *testing.T) {
	testenv.Integration(t) // slow
	inBothModes(t, func(t *testing.T, o task.Options) {
		cluster := clustertest.Start(t, clustertest.Config{})
		jobs, _ := startLauncher(t, cluster)
		ctx := deadline(t)
		require.NoError(t, panicsOnce.With(o).Submit(ctx, jobs, "a", 0))

		masters, err := meros.NewClient(cluster.Node(0))
		require.NoError(t, err)
		defer masters.Close()
		testenv.Eventually(t, "it is listed", func() bool {
			var list json.RawMessage
			return masters.Do(ctx, "GET", "/problems", nil, &list) == nil && strings.Contains(string(list), "panic: boom; parked: 1")
		})
		j := await(ctx, t, jobs, "a", in(job.BackingOff))
		require.Equal(t, job.ReasonParked, j.Reason)
		require.Equal(t, 3, j.Version)
		require.Contains(t, j.Stack, "task_test.explode")

		require.NoError(t, jobs.Retry(ctx, "a"))
		version, err := panicsOnce.Wait(ctx, jobs, "a")
		require.NoError(t, err)
		require.Equal(t, 3, version)
	})
}
