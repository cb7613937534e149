package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestLogsAndNames(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startCluster(t, 1, 1)
	fails := func(code int, want string, args ...string) {
		t.Helper()
		out, errs, got := runMeros(t, c.args(args[0], args[1:]...)...)
		require.Equal(t, code, got, errs)
		require.Empty(t, out)
		require.Regexp(t, want, errs)
	}
	release := filepath.Join(openFolder(t), "release")
	script := `printf 'a\000\377\n'; until test -e ` + release + `; do sleep 0.1; done; echo b`
	var runs []*backgroundRun
	for range 2 {
		runs = append(runs, background(t, c.args("run", "--name", "twin", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", script)...))
	}
	testenv.Eventually(t, "both run", func() bool { return c.running("twin") == 2 })
	tasks := c.tasks()
	id := tasks[0].ID
	fails(2, `task "twin" is ambiguous: it matches (run-\w+ \(twin, TASK_RUNNING in f-\d\)[,;] ){2}`, "kill", "twin")
	fails(1, `task "nothing": no such task \(meros tasks --all lists them\)`, "kill", id, "nothing")
	fails(1, `framework "marathon": no such framework`, "tasks", "--framework", "marathon")
	fails(1, `slave "s-2": no such slave`, "drain", "s-2")
	require.Len(t, list[taskRow](t, c.args("tasks", "--slave", "slave-1", "--state", "running")...), 2)

	follow := background(t, c.args("logs", "twin", "-f", "--framework", tasks[0].FrameworkID)...)
	testenv.Eventually(t, "binary output arrives unchanged", func() bool { return follow.stdout.String() == "a\x00\xff\n" })
	c.slaves[0].kill()
	fails(1, `read the output of task "`+id+`" from slave s-1: .*try again when it is back`, "logs", id)
	testenv.Eventually(t, "the follower says why it waits", func() bool { return strings.Contains(follow.stderr.String(), "slave s-1 does not answer") })
	c.slaves[0].start()
	require.NoError(t, os.WriteFile(release, nil, 0o644))
	require.Zero(t, follow.wait(), follow.stderr.String())
	require.Equal(t, "a\x00\xff\nb\n", follow.stdout.String())
	for _, run := range runs {
		require.Zero(t, run.wait(), run.stderr.String())
	}
	fails(1, "has already ended: TASK_FINISHED", "kill", id)
}
