package command

import (
	"bufio"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestAMasterThatIsStoppedHandsOverAndASlaveLeavesItsTasks(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	c := startCluster(t, 3, 1)
	release := filepath.Join(openFolder(t), "release")
	steady := background(t, c.args("run", "--name", "steady", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c",
		"while [ ! -e "+release+" ]; do sleep 0.05; done; exit 5")...)
	testenv.Eventually(t, "the command runs", func() bool { return c.running("steady") == 1 })

	leader := c.leader()
	c.masters[leader].signal(syscall.SIGTERM)
	require.Zero(t, c.masters[leader].exit())
	require.Contains(t, c.masters[leader].said(), "no longer leading")
	require.NotContains(t, c.masters[leader].said(), "level=ERROR")
	testenv.Eventually(t, "another one leads", func() bool {
		return c.leader() != leader && c.running("steady") == 1
	})
	c.masters[leader].start()

	c.slaves[0].signal(os.Interrupt)
	require.Zero(t, c.slaves[0].exit())
	require.NotContains(t, c.slaves[0].said(), "level=ERROR")
	c.slaves[0].start()
	testenv.Eventually(t, "the command was left alone", func() bool { return c.running("steady") == 1 })
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	require.Equal(t, 5, steady.wait(), steady.stderr.String())
}

// Ctrl-C, or the end of the terminal, whose shell says so once more.
func TestDevLeavesNothingBehind(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP) // else what is started here ignores it where this does, as under nohup
	defer signal.Stop(heard)
	for _, signals := range [][]os.Signal{{os.Interrupt}, {syscall.SIGHUP, syscall.SIGHUP}} {
		dir, addresses := folder(t), reservePorts(t, 2)
		dev := startNodeWithEnv(t, []string{"TMPDIR=" + dir}, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--resources", "cpus:1;mem:64")
		p := background(t, "run", "--master", addresses[0], "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "echo ready; exec sleep 1000")
		testenv.Eventually(t, "a command runs", func() bool { return p.stdout.String() == "ready\n" })
		require.Contains(t, dev.said(), "meros run --master "+addresses[0])
		for _, s := range signals {
			dev.signal(s)
		}
		require.Zero(t, dev.exit())
		left, err := filepath.Glob(filepath.Join(dir, "meros-dev-*"))
		require.NoError(t, err)
		require.Empty(t, left)
		require.Empty(t, harness.ProcessesOf(dir+"/meros-dev-"))
		_ = p.cmd.Process.Kill() // it may have heard that its task is gone, and have ended
		p.wait()
		require.False(t, strings.Contains(dev.said(), "panic"))
	}
}

// meros dev 2>&1 | tee log: Ctrl-C ends tee, too. The tasks are not told to ignore what dev does.
func TestDevCleansUpWhenNobodyReadsWhatItSays(t *testing.T) {
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 2)
	read, write, err := os.Pipe()
	require.NoError(t, err)
	dev := exec.Command(binary, "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--resources", "cpus:1;mem:64", "--log-level", "debug",
		"--marathon", "none", "--chronos", "none")
	dev.Env, dev.Stdout, dev.Stderr = append(os.Environ(), "TMPDIR="+dir), write, write
	require.NoError(t, dev.Start())
	t.Cleanup(func() { _ = dev.Process.Kill() })
	require.NoError(t, write.Close())
	for lines := bufio.NewScanner(read); ; {
		require.True(t, lines.Scan(), "it is ready")
		if strings.HasPrefix(lines.Text(), "ready: ") {
			break
		}
	}
	require.NoError(t, read.Close())
	_, errs, code := runMeros(t, "run", "--master", addresses[0], "--cpus", "0.1", "--mem", "32", "--", "sh", "-c", "kill -PIPE $$; sleep 1")
	require.Equal(t, 128+int(syscall.SIGPIPE), code, errs)
	require.NoError(t, dev.Process.Signal(os.Interrupt))
	require.NoError(t, dev.Wait())
	left, err := filepath.Glob(filepath.Join(dir, "meros-dev-*"))
	require.NoError(t, err)
	require.Empty(t, left)
}
