//go:build integration

package streams

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// newCell returns a place for a test's own commands.
func newCell(t *testing.T) *cell {
	c := startCluster(t, setUp{})
	x := &cell{cluster: c, way: &way{traits: sendsInput}, condition: &condition{}, ctx: t.Context(), name: "cell", dir: c.Path("cell")}
	x.stream = c.writeStream(1, false)
	x.prepare()
	return x
}

func (x *cell) read(name string) string {
	text, _ := os.ReadFile(x.path(name)) // it may not exist yet
	return string(text)
}

func TestSrun_LateReaderGetsEveryLine(t *testing.T) {
	t.Parallel()
	x := newCell(t)
	require.NoError(t, x.shell(`srun sh -c 'sleep 1; seq 1200000' | { sleep 3; cat; } >lines && seq 1200000 | cmp - lines >&2`))
}

func TestRun_InputSurvivesARestart(t *testing.T) {
	t.Parallel()
	x := newCell(t)
	open := x.closeGate("restarted")
	// The first line shows that input flows. The rest is then on its way.
	script := fmt.Sprintf(`read first; echo $first; flock -s %s true; wc -l`, x.Path("restarted"))
	p := harness.Background(t, x.command(`seq 0 50000 | meros run -i -- sh -c '`+script+`' >lines`))
	testenv.Eventually(t, "the task reads", func() bool { return x.read("lines") != "" })

	x.slave.Kill()
	x.startSlave()
	open()
	require.Zero(t, harness.ExitCode(t, "meros run", p), x.stderr.String())
	require.Equal(t, "0\n50000\n", x.read("lines"))
}

// After a break that the files cannot fill, the command gives the size of the gap, and goes on.
func TestRun_GapHasItsSize(t *testing.T) {
	t.Parallel()
	cond := restart
	cond.rotates, cond.bytes = true, 36<<20
	cond.end = func(c *cluster) {
		c.startSlave()
		testenv.Eventually(t, "the gap is reported", func() bool {
			text, _ := os.ReadFile(c.Path("cell0/notices"))
			return strings.Contains(string(text), "missing")
		})
	}
	w := &way{name: "run -i", run: shell("meros run -i $KEEP -- $TASK </dev/null >out 2>notices || { cat notices >&2; exit 1; }")}

	x := startCluster(t, setUp{}).play(&cond, []*way{w})[0]
	require.Equal(t, announced, x.verdict)
	size := regexp.MustCompile(`(\d+) bytes of standard output are missing`).FindStringSubmatch(x.err.Error())
	require.NotNil(t, size, x.err)
	require.Equal(t, strconv.FormatInt(int64(cond.bytes)-x.received.Load(), 10), size[1])
}

// A gap may be anywhere, so it also concerns a tail. The task leaves the mark that a full disk would.
func TestLogs_TailReportsAGap(t *testing.T) {
	t.Parallel()
	const cause = "the slave could not write it"
	x := newCell(t)
	for name, flags := range map[string]string{"on-slave": "", "stored": "--store-logs"} {
		require.NoError(t, x.shell(fmt.Sprintf(`meros submit --id %s --wait %s -- sh -c 'seq 3; : >stdout.gap'`, name, flags)))
		require.NoError(t, x.shell(fmt.Sprintf("meros logs --tail 1 %s >tail 2>notices", name)))
		assert.Equal(t, "3\n", x.read("tail"), name)
		assert.Contains(t, x.read("notices"), cause, name)
		assert.NotContains(t, x.read("notices"), "--keep-output", name)
	}

	job, err := jobclient.OnMasters(x.client).Get(t.Context(), "stored")
	require.NoError(t, err)
	var warning error
	opts := client.OutputOptions{Tail: 1, Warn: func(err error) { warning = err }}
	require.NoError(t, x.client.Log(t.Context(), offer.LogRef{Stored: job.Logs}, io.Discard, opts))
	assert.ErrorIs(t, warning, client.ErrOutputLost)
	assert.ErrorContains(t, warning, cause)
}

// Unlike a killed slave, one that is stopped can still end its responses properly, and must not.
func TestMesos_StoppedSlaveIsReported(t *testing.T) {
	t.Parallel()
	cond := restart
	cond.begin = func(c *cluster) {
		require.NoError(t, c.slave.Signal(syscall.SIGTERM))
		harness.ExitCode(t, "the slave", c.slave)
	}
	session := &way{name: "LAUNCH_NESTED_CONTAINER_SESSION", run: mesosSession}

	cells := startCluster(t, setUp{}).play(&cond, []*way{wayNamed("ATTACH_CONTAINER_INPUT"), wayNamed("ATTACH_CONTAINER_OUTPUT"), session})
	for _, x := range cells {
		assert.NoError(t, x.check(announced))
	}
	require.ErrorContains(t, cells[0].err, "503")
}

// nohup opens the input for writing only.
func TestInput_WriteOnlyIsEmpty(t *testing.T) {
	t.Parallel()
	x := newCell(t)
	require.NoError(t, x.shell("meros run -i -- wc -c 0>/dev/null >alone"))
	require.Equal(t, "0\n", x.read("alone"))
	require.NoError(t, x.shell(inJob("srun wc -c 0>/dev/null >step")))
	require.Equal(t, "0\n", x.read("step"))
}

// The terminal is not the client's controlling one, so no SIGHUP hides what the client does at its end.
func TestInput_ClosedTerminalIsNoEnd(t *testing.T) {
	t.Parallel()
	const notice = "the terminal cannot be read"
	open := func(t *testing.T, x *cell) (screen *os.File) {
		screen, tty, err := openTerminal()
		require.NoError(t, err)
		t.Cleanup(func() { _ = tty.Close() })
		require.NoError(t, tty.Chmod(0o666))
		require.NoError(t, os.Symlink(tty.Name(), x.path("terminal")))
		_, err = screen.WriteString("typed\n")
		require.NoError(t, err)
		return screen
	}
	hangUp := func(t *testing.T, x *cell, screen *os.File, notices func() string) {
		testenv.Eventually(t, "the task reads", func() bool { return x.read("got") == "typed\n" })
		require.NoError(t, screen.Close())
		testenv.Eventually(t, "the client has noticed", func() bool { return strings.Contains(notices(), notice) || x.exists("last") })
		require.False(t, x.exists("last"), "the task has seen an end")
	}

	t.Run("Attach", func(t *testing.T) {
		x := newCell(t)
		screen := open(t, x)
		task, err := x.start()
		require.NoError(t, err)
		p := harness.Background(t, x.command(fmt.Sprintf("exec meros attach %s <terminal", task.ID)))
		hangUp(t, x, screen, x.stderr.String)

		p.Kill()
		require.ErrorIs(t, x.awaitInput(task, os.ErrClosed), os.ErrClosed)
		require.Equal(t, "typed\n"+userEnd, x.read("got"))
	})
	t.Run("SrunInAJob", func(t *testing.T) {
		x := newCell(t)
		screen := open(t, x)
		require.NoError(t, x.shell(`sbatch -Q -o log --wrap "srun $TASK <terminal; : >last"`))
		hangUp(t, x, screen, func() string { return x.read("log") })
	})
}
