//go:build integration

package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

func TestTasksHistory(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	for name, script := range map[string]string{"good": "true", "bad": "echo oops >&2; exit 3"} {
		runMeros(t, c.args("run", "--name", name, "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script)...)
	}
	c.slaves[0].kill()
	leader := c.masters[c.seeds]
	leader.kill()
	leader.start()
	testenv.Eventually(t, "the slave is named as missing", func() bool {
		_, errs, code := runMeros(t, c.args("tasks", "--since", "24h")...)
		return code == 1 && strings.Contains(errs, "part of the history is missing: slave s-1 (slave-1)")
	})
	c.slaves[0].start()
	await := func(want string, args ...string) (out string) {
		testenv.Eventually(t, strings.Join(args, " "), func() bool {
			var errs string
			out, errs, _ = runMeros(t, c.args(args[0], args[1:]...)...)
			return strings.Contains(out+errs, want) && !strings.Contains(errs, "is missing")
		})
		return out
	}
	out := await("TASK_FAILED", "tasks", "--since", "24h", "--failed")
	require.Regexp(t, `^TASK +NAME +STATE +EXIT +ENDED +TOOK +CPU +MEMORY +SLAVE\nrun-\S+ +bad +TASK_FAILED +3 +\S+ \S+ +\S+s +\S+s +\S+ MiB +s-1\n$`, out)
	await("oops", "logs", "bad", "--stderr")
	require.Regexp(t, `(?s)Command: +sh -c 'echo oops >&2; exit 3'\n.*Exit status: +3\n.*Peak memory: `, await("TASK_FAILED", "status", "bad"))
	await("good", "tasks", "--all")
	await("raise --limit", "tasks", "--since", "1d", "--limit", "1")
	var ended []client.Task
	testenv.Eventually(t, "both as JSON", func() bool {
		ended = list[client.Task](t, c.args("tasks", "--since", "1h")...)
		return len(ended) == 2
	})
	require.True(t, ended[0].Ended.Before(ended[1].Ended))
	await(string(ended[0].ID), "tasks", "--framework", string(ended[0].Framework))
}
