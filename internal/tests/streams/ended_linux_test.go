//go:build integration

package streams

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

// Only a running supervisor knows how much the rotation has discarded. Without that number, the command
// skips as much of the files as it has shown, so that it repeats nothing.
func TestRun_TaskEndsDuringABreakAfterARotation(t *testing.T) {
	t.Parallel()
	const shown = 100_000
	x := newCell(t)
	data := x.writeStream(12<<20, false)
	open := x.closeGate("killed")
	script := fmt.Sprintf(`echo $PPID >%s; exec <%s; head -c %d; flock -s %s true; cat`, x.path("supervisor"), data.path, shown, x.Path("killed"))
	p := harness.Background(t, x.command(`meros run -i --keep-output 10 -- sh -c '`+script+`' </dev/null >output`))
	testenv.Eventually(t, "the first part is here", func() bool { return len(x.read("output")) == shown })
	pid, err := strconv.Atoi(strings.TrimSpace(x.read("supervisor")))
	require.NoError(t, err)
	supervisor, err := proctree.Identify(pid)
	require.NoError(t, err)
	tasks, err := x.client.Tasks(t.Context(), client.TaskFilter{})
	require.NoError(t, err)
	require.Len(t, tasks, 1)

	x.slave.Kill()
	open()
	testenv.Eventually(t, "the supervisor has ended", func() bool { return !supervisor.Alive() })
	x.startSlave()
	require.Equal(t, 1, harness.ExitCode(t, "meros run", p), x.stderr.String())
	require.Contains(t, x.stderr.String(), fmt.Sprintf("after the first %d bytes, some output is missing", shown))

	printed, err := os.ReadFile(data.path)
	require.NoError(t, err)
	var kept bytes.Buffer
	require.ErrorIs(t, x.client.Output(t.Context(), tasks[0], &kept, client.OutputOptions{}), client.ErrOutputLost)
	require.Greater(t, kept.Len(), shown)
	require.True(t, bytes.HasSuffix(printed, kept.Bytes()), "the files still have what is skipped")
	require.True(t, x.read("output") == string(printed[:shown])+kept.String()[shown:], "the output has one gap, at the place that is named")
}
