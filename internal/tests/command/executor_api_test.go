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

// The example runs as it is, and once more with an executor that sends no token, like pymesos.
func TestExecutorAPIPythonExampleOutlivesTheSlave(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "/usr/bin/python3") // where a task's PATH finds it
	for _, header := range []string{"Authorization", "X-Unused"} {
		t.Run(header, func(t *testing.T) {
			t.Parallel()
			c := startOneMaster(t)
			slave := c.start("first")
			for _, name := range []string{"scheduler.py", "executor.py"} {
				b, err := os.ReadFile(filepath.Join(root, "examples/python", name))
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(filepath.Join(c.dir, name), []byte(strings.Replace(string(b), "Authorization", header, 1)), 0o600))
			}
			var out harness.Buffer
			cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", filepath.Join(c.dir, "scheduler.py"), c.seeds, strings.Repeat("word ", 10), "one two")
			cmd.Stdout, cmd.Stderr = &out, &out
			require.NoError(t, cmd.Start())
			testenv.Eventually(t, "the first task runs", func() bool { return strings.Contains(out.String(), "count-1 ") })
			slave.kill()
			c.start("second")
			require.NoError(t, cmd.Wait(), out.String())
			results := regexp.MustCompile(`TASK_FINISHED (\d+) words`).FindAllStringSubmatch(out.String(), -1)
			require.Len(t, results, 2, out.String())
			require.Equal(t, []string{"10", "2"}, []string{results[0][1], results[1][1]})
			testenv.Eventually(t, "the executor has shut down", func() bool { return len(harness.ProcessesOf(filepath.Join(c.workDir, "slaves"))) == 0 })
		})
	}
}
