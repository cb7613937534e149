//go:build integration

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestLogs_FollowsAJobToItsEnd(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, notes := startAppsCluster(t), openFolder(t)
	shows := func(line, want string) (out string) {
		t.Helper()
		testenv.Eventually(t, line+" shows "+want, func() bool { out = c.sh(0, line+" || true"); return strings.Contains(out, want) })
		return out
	}
	// Nothing ends before both commands follow. The second attempt finds the file of the first.
	gate := "until test -e " + notes + "/gate; do sleep 0.05; done"
	c.write("twice.sh", "echo attempt; "+gate+"; ! mkdir "+notes+"/first 2>/dev/null")
	c.sh(0, "meros submit --id twice --retries 1 --cpus 0.1 --mem 32 twice.sh 'a b'")
	c.sh(0, "meros submit --id parts --array 1-3%1 --cpus 0.1 --mem 32 -- sh -c 'echo member; "+gate+"'")
	twice, parts := background(t, c.args("logs", "-f", "twice")...), background(t, c.args("logs", "-f", "parts")...)
	testenv.Eventually(t, "both follow", func() bool { return twice.stdout.String() != "" && parts.stdout.String() != "" })
	require.NoError(t, os.WriteFile(filepath.Join(notes, "gate"), nil, 0o644))

	c.write("slow.yaml", "{name: slow, command: echo working; exec sleep 900, epsilon: PT1H, cpus: 0.1, mem: 32, disk: 1}")
	c.sh(0, "meros apply -d -f slow.yaml")
	shows("meros logs slow", "working")
	queued := background(t, c.args("jobs", "run", "--wait", "slow")...)

	require.Zero(t, twice.wait())
	require.Equal(t, "attempt\nattempt\n", twice.stdout.String())
	require.Zero(t, parts.wait())
	require.ElementsMatch(t, []string{"parts_1 | member", "parts_2 | member", "parts_3 | member"}, strings.Split(strings.TrimSpace(parts.stdout.String()), "\n"))
	require.Contains(t, shows("meros status twice", " MiB\n"), "Peak memory:")
	require.Regexp(t, `Command: +twice.sh 'a b'\n`, shows("meros status task:twice.2", "Command:"))
	shows("meros logs twise", "did you mean twice?")

	testenv.Eventually(t, "the run says why it waits", func() bool { return strings.Contains(queued.stderr.String(), "earlier runs") })
	require.Contains(t, c.sh(0, "meros kill job:slow"), "runs that have not started stay queued (1)")
	c.sh(0, "meros jobs delete slow")
	testenv.Eventually(t, "no task is left", func() bool { tasks := c.tasks(); return tasks != nil && len(tasks) == 0 })
}
