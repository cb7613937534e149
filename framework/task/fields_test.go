package task_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A large warm call is marked in another way than a small one.
func TestFields_ParkedUntilSkipped(t *testing.T) {
	testenv.Integration(t) // slow
	type newerOrder struct{ Remark string }
	inBothModes(t, func(t *testing.T, o task.Options) {
		ctx, jobs := start(t)
		newer := task.Func("obey", obeyNothing[newerOrder]).With(o)
		remarks := map[string]string{"small": "x", "large": strings.Repeat("x", 100_000)}
		for id, remark := range remarks {
			require.NoError(t, newer.Submit(ctx, jobs, id, newerOrder{Remark: remark}))
		}
		for id := range remarks {
			j := await(ctx, t, jobs, id, func(j job.Job) bool { return j.Reason == job.ReasonParked || j.State.Ended() })
			require.Contains(t, j.Why, `its input has the field "Remark"`, id)
		}

		n, err := jobs.SkipField(ctx, "obey", "Remark")
		require.NoError(t, err)
		require.Equal(t, len(remarks), n)
		for id := range remarks {
			await(ctx, t, jobs, id, in(job.Succeeded))
		}
	})
}
