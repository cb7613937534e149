package task_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
)

func TestPeriodic_RefusesASecondUnnamedSchedule(t *testing.T) {
	t.Parallel()
	ctx := deadline(t)
	l, takeOver := withTakeover(t)
	january, july := task.Schedule{Cron: "0 0 1 1 *"}, task.Schedule{Cron: "0 0 1 7 *"}
	stored := func() string {
		list, err := l.Periodics(ctx)
		require.NoError(t, err)
		require.Len(t, list, 1)
		return list[0].Cron
	}

	require.Error(t, square.Periodic(ctx, l, task.Schedule{Cron: "61 * * * *"}, 2))
	require.NoError(t, square.Periodic(ctx, l, january, 2), "the first was not stored")
	require.NoError(t, square.Periodic(ctx, l, january, 2))
	for _, err := range []error{
		square.Periodic(ctx, l, july, 2),
		square.Periodic(ctx, l, january, 3),
		square.With(task.Options{Priority: 1}).Periodic(ctx, l, january, 2),
	} {
		require.ErrorIs(t, err, launcher.ErrIDReused)
		require.ErrorContains(t, err, "a Name of its own")
	}
	require.Equal(t, january.Cron, stored())

	require.NoError(t, l.DeletePeriodic(ctx, "square"))
	require.NoError(t, square.Periodic(ctx, l, july, 2))

	l = takeOver()
	require.NoError(t, square.Periodic(ctx, l, january, 2), "a deploy")
	require.Equal(t, january.Cron, stored())

	require.NoError(t, square.Periodic(ctx, l, task.Schedule{Name: "square", Cron: july.Cron}, 2), "it names the one to replace")
	require.Equal(t, july.Cron, stored())
}
