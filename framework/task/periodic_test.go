package task_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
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

func scheduleNames(t *testing.T, l *launcher.Launcher) (names []string) {
	list, err := l.Periodics(deadline(t))
	require.NoError(t, err)
	for _, p := range list {
		names = append(names, p.Name)
	}
	return names
}

func TestSchedule_FollowsTheListThroughDeploys(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	ctx, c := deadline(t), clustertest.Start(t, clustertest.Config{})
	stop := func() {}
	deploy := func(list []job.Periodic) *launcher.Launcher {
		l, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: list})
		require.NoError(t, err)
		stop()
		stop = lead(t, c, l)
		return l
	}
	warm, unnamed := square.With(task.Options{Warm: true}), task.Schedule{Every: time.Second}
	tick, err := warm.Schedule(task.Schedule{Name: "tick", Every: time.Second}, 3)
	require.NoError(t, err)

	l := deploy(nil)
	require.NoError(t, warm.Periodic(ctx, l, unnamed, 3))

	l = deploy([]job.Periodic{tick})
	require.NoError(t, warm.Periodic(ctx, l, unnamed, 3), "a node of the earlier build starts")
	require.Equal(t, []string{"tick"}, scheduleNames(t, l))
	require.ErrorContains(t, l.DeletePeriodic(ctx, "tick"), "Config.Schedules")
	testenv.Eventually(t, "a run has succeeded", func() bool {
		page, err := l.List(ctx, job.Query{Filter: job.Filter{Labels: map[string]string{"periodic": "tick"}, States: []job.State{job.Succeeded}}})
		return err == nil && len(page.Jobs) > 0
	})

	deploy(nil)
	masters, err := meros.NewClient(c.Node(0))
	require.NoError(t, err)
	defer masters.Close()
	testenv.Eventually(t, "a problem names the schedule", func() bool {
		var problems json.RawMessage
		err := masters.Do(ctx, "GET", "/problems", nil, &problems)
		return err == nil && strings.Contains(string(problems), "meros batch schedules delete tick --launcher functions")
	})

	require.Empty(t, scheduleNames(t, deploy([]job.Periodic{})))
}

func TestSchedule_BadListsAreRefusedAtOnce(t *testing.T) {
	entry := func(s task.Schedule) job.Periodic {
		p, err := square.Schedule(s, 2)
		require.NoError(t, err)
		return p
	}
	hourly := entry(task.Schedule{Every: time.Hour})
	for want, list := range map[string][]job.Periodic{
		`[1]: the name "square" is that of an earlier entry`: {hourly, entry(task.Schedule{Every: time.Minute})},
		"exactly one of Every and Cron":                      {entry(task.Schedule{})},
		"61 * * * *":                                         {entry(task.Schedule{Cron: "61 * * * *"})},
		"0 0 30 2 *":                                         {entry(task.Schedule{Cron: "0 0 30 2 *"})},
		"Mars":                                               {entry(task.Schedule{Cron: "@daily", Zone: "Mars"})},
		"has 1001 entries":                                   make([]job.Periodic, 1001),
	} {
		_, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: list})
		require.ErrorContains(t, err, want)
	}
	_, err := launcher.New(launcher.Config{Schedules: []job.Periodic{hourly}})
	require.ErrorContains(t, err, "without a Store")

	hourly.Task.Role = "web"
	l, err := launcher.New(launcher.Config{Store: store.InCluster(), Schedules: []job.Periodic{hourly}})
	require.NoError(t, err, "Run may bring the role")
	require.ErrorContains(t, l.Run(t.Context(), framework.Config{Name: "f", Roles: []string{"db"}}), "Config.Schedules[0]")
}
