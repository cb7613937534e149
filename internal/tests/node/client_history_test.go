package node_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestHistorySurvivesRestarts(t *testing.T) {
	t.Parallel()
	dirs, ctx := map[int]string{}, t.Context()
	cluster := clustertest.Start(t, clustertest.Config{Slaves: 2, Configure: func(i int, cfg *meros.Config) {
		dirs[i], cfg.NoSlave = cfg.Dir, i == 0
	}})
	c := connect(t, cluster)
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	task := func(id, line string) launcher.Task {
		return launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Name: "name of " + id, Resources: resource.Must("cpus:0.1;mem:32"),
			Command: &offer.Command{Shell: true, Value: line, SecretVariables: []string{"KEY"},
				Environment: []offer.Variable{{Name: "KEY", Value: "hunter2-hunter2"}}}}}
	}
	require.NoError(t, l.Submit(task("run-1", "echo oops >&2; exit 3"), task("good", "true"), task("run-10", "exec sleep 1000")))
	inBackground(t, func(ctx context.Context) { _ = l.Run(ctx, cluster.Framework("shop")) })
	await := func(what string, filter client.HistoryFilter, done func(client.History) bool) (h client.History) {
		testenv.Eventually(t, what, func() bool {
			h, err = c.History(ctx, filter)
			return err == nil && done(h)
		})
		return h
	}
	complete := func(n int) func(client.History) bool {
		return func(h client.History) bool { return len(h.Missing) == 0 && len(h.Tasks) == n }
	}
	await("two ends", client.HistoryFilter{}, complete(2))
	testenv.Eventually(t, "the command of the running task, and no other task", func() bool {
		var held struct{ Tasks []client.Task } // with ended tasks that are not acknowledged
		if c.Do(ctx, "GET", "/tasks?order=none", nil, &held) != nil || len(held.Tasks) != 1 {
			return false
		}
		live, _ := c.Describe(ctx, held.Tasks[0])
		return live.Command == "exec sleep 1000"
	})

	slave := cluster.Len() - 1
	cluster.Kill(slave)
	h := await("a missing slave", client.HistoryFilter{}, func(h client.History) bool { return len(h.Missing) == 1 })
	require.Contains(t, h.Warning(), "part of the history is missing: slave s-1")
	require.Len(t, h.Tasks, 2, "the leader remembers them")
	cluster.Kill(0)
	cluster.Restart(0)
	testenv.Eventually(t, "an error that names the slave", func() bool {
		_, err := c.FindTask(ctx, "", "run-1")
		return err != nil && strings.Contains(err.Error(), "no such task, but part of the history is missing: slave s-1")
	})
	cluster.Restart(slave)

	h = await("the failed task", client.HistoryFilter{Failed: true, Since: time.Now().Add(-time.Hour), Name: "name of run-1"}, complete(1))
	got := h.Tasks[0]
	require.Equal(t, []any{offer.TaskID("run-1"), offer.Failed, "echo oops >&2; exit 3", new(3), 32.0},
		[]any{got.ID, got.State, got.Command, got.ExitCode, got.Resources.Scalar("mem")})
	require.True(t, got.Ended.After(got.Started) && !got.Started.IsZero())
	require.Positive(t, got.CPUSeconds)
	require.Greater(t, got.PeakMemory, uint64(64<<10))
	await("one of several", client.HistoryFilter{Limit: 1}, func(h client.History) bool { return h.More && len(h.Tasks) == 1 })
	await("none", client.HistoryFilter{Until: time.Now().Add(-time.Hour)}, complete(0))
	for name, id := range map[string]offer.TaskID{"run-1": "run-1", "name of good": "good", "go": "good"} {
		testenv.Eventually(t, "the task "+name, func() bool {
			found, err := c.FindTask(ctx, "", name)
			return err == nil && found.ID == id
		})
	}
	testenv.Eventually(t, "the output", func() bool { // the leader's view may still have the slave's old port
		var output strings.Builder
		return c.Output(ctx, got, &output, client.OutputOptions{Stderr: true}) == nil && output.String() == "oops\n"
	})
	for query, want := range map[string]string{"since=soon": `since "soon": must be an age`, "since=1h&until=2h": "must not be before since",
		"limit=0": "from 1 to 10000", "state=TASK_RUNNING": "a final state", "cursor=x": "is not a cursor", "live=true": "needs framework_id"} {
		require.ErrorContains(t, c.Do(ctx, "GET", "/history?"+query, nil, nil), want)
	}

	var stored []byte
	require.NoError(t, filepath.WalkDir(dirs[slave], func(path string, _ fs.DirEntry, _ error) error {
		if strings.HasSuffix(filepath.Dir(path), "/meta/history/tasks") {
			content, _ := os.ReadFile(path)
			stored = append(stored, content...)
		}
		return nil
	}))
	require.Contains(t, string(stored), "exit 3")
	require.NotContains(t, string(stored), "hunter2")
}
