package command

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestRun_OutlivesItsTerminalButNotSIGHUP(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP) // else children ignore it if this test runs under nohup
	defer signal.Stop(heard)
	c := startCluster(t, 1, 1)
	gate := filepath.Join(openFolder(t), "gate")
	args := func(name string) []string {
		return c.args("run", "--name", name, "--", "sh", "-c", "while [ ! -e "+gate+" ]; do sleep 0.05; done; echo to nobody; exit 7")
	}

	p := background(t, args("stopped")...)
	testenv.Eventually(t, "it runs", func() bool { return c.running("stopped") == 1 })
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGHUP))
	require.Equal(t, 129, p.wait())
	require.Contains(t, p.stderr.String(), "use meros submit")

	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer window.Close()
	require.NoError(t, unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer tty.Close()
	var errs harness.Buffer
	cmd := exec.Command(binary, args("lasting")...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = tty, tty, &errs, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	lasting := harness.Background(t, cmd)
	testenv.Eventually(t, "it runs", func() bool { return c.running("lasting") == 1 })
	require.NoError(t, window.Close())
	testenv.Eventually(t, "it hears the hangup", func() bool { return strings.Contains(errs.String(), "the terminal has closed") })
	require.NoError(t, os.WriteFile(gate, nil, 0o600))
	require.Equal(t, 7, harness.ExitCode(t, "the run", lasting), errs.String())
}
