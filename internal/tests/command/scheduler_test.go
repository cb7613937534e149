//go:build integration

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestAFrameworkInAnotherLanguageOutlivesTheLeader runs the page's program, which is not told that the leader dies.
func TestAFrameworkInAnotherLanguageOutlivesTheLeader(t *testing.T) {
	t.Parallel()
	python, err := exec.LookPath("python3")
	testenv.Require(t, err)
	page, err := os.ReadFile(filepath.Join(root, "docs/http.md"))
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```python\n(.*?)```").FindSubmatch(page)
	require.NotNil(t, block)
	require.Equal(t, "python3 hello.py 127.0.0.1:5050 'echo hello; sleep 1'", commandsOf(t, "docs/http.md")[0])

	c := startCluster(t, 3, 1)
	dir := openFolder(t)
	script, release := filepath.Join(dir, "hello.py"), filepath.Join(dir, "release")
	require.NoError(t, os.WriteFile(script, block[1], 0o600))
	start := func(command string) (*exec.Cmd, *harness.Buffer) {
		cmd, out := exec.Command(python, script, c.seeds, command), &harness.Buffer{}
		cmd.Stdout, cmd.Stderr = out, out
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Process.Kill() })
		return cmd, out
	}
	steady, said := start("while [ ! -e " + release + " ]; do sleep 0.05; done")
	testenv.Eventually(t, "the command runs", func() bool { return strings.Contains(said.String(), "hello-1 TASK_RUNNING") })
	leader := c.leader()
	c.masters[leader].kill()
	testenv.Eventually(t, "the next leader knows it", func() bool { return strings.Count(said.String(), "hello-1 TASK_RUNNING") > 1 })
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	require.NoError(t, steady.Wait(), said.String())
	require.Contains(t, said.String(), "hello-1 TASK_FINISHED")
	require.NotContains(t, said.String(), "hello-2", "it has run once")

	failing, said := start("exit 3")
	require.Error(t, failing.Wait())
	require.Equal(t, 1, failing.ProcessState.ExitCode(), said.String())
	require.Contains(t, said.String(), "hello-1 TASK_FAILED exited with status 3")
}
