package work

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestAppLogs_ShowsTheLastFailure(t *testing.T) {
	t.Parallel()
	now := time.Now()
	task := func(n int, container string, state offer.State, age time.Duration) client.Task {
		return client.Task{ID: offer.TaskID(fmt.Sprintf("web.%08d-0000-4000-8000-0123456789ab%s", n, container)), Name: fmt.Sprint(n, container),
			State: state, Updated: now.Add(-age)}
	}
	for _, c := range []struct {
		tasks []client.Task
		want  []string
	}{
		{[]client.Task{task(1, "", offer.Failed, 0), task(2, "", offer.Failed, 0), task(3, "", offer.Staging, 0)}, []string{"2", "3"}},
		{[]client.Task{task(1, "", offer.Running, time.Hour), task(2, "", offer.Failed, time.Minute)}, []string{"2", "1"}},
		{[]client.Task{task(1, "", offer.Failed, time.Hour), task(2, "", offer.Killed, 0), task(3, "", offer.Running, 0)}, []string{"3"}},
		{[]client.Task{task(1, "", offer.Failed, time.Hour), task(2, "", offer.Killed, 0)}, []string{"2"}},
		{[]client.Task{task(1, ".main", offer.Failed, 0), task(1, ".side", offer.Killed, 0)}, []string{"1.main", "1.side"}},
	} {
		var got []string
		for _, shown := range currentInstances(c.tasks, now) {
			got = append(got, shown.Name)
		}
		require.Equal(t, c.want, got)
	}
}

func TestLatestRun(t *testing.T) {
	t.Parallel()
	run := func(job string, state offer.State, second int64) client.Task {
		return client.Task{ID: offer.TaskID(fmt.Sprintf("ct:%d:0:%s", second, job)), Name: "ChronosTask:" + job, State: state, Updated: time.Unix(second, 0)}
	}
	tasks := []client.Task{run("backup", offer.Failed, 1), run("backup", offer.Finished, 3), run("backup", offer.Failed, 2),
		run("report", offer.Running, 4), run("report", offer.Failed, 5)}
	for job, want := range map[string]offer.TaskID{"backup": "ct:3:0:backup", "report": "ct:4:0:report", "back": ""} {
		var got offer.TaskID
		for _, s := range (&inventory{tasks: tasks}).candidates("", job) {
			got += s.current(time.Now())[0].ID
		}
		require.Equal(t, want, got, job)
	}
}
