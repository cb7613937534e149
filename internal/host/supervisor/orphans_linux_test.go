package supervisor

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
)

// asProcessOne runs a test's body as process 1 of new PID and mount namespaces.
func asProcessOne(t *testing.T, body func()) {
	const variable = "MEROS_TEST_PROCESS_ONE"
	if os.Getenv(variable) != "" {
		body()
		return
	}
	testenv.Root(t)
	testenv.Programs(t, "unshare")
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "unshare", "--pid", "--kill-child", "--mount-proc", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = []string{variable + "=1", "PATH=" + os.Getenv("PATH"), raceSetting}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Logf("%s", out)
}

// otherProcesses returns the stat line of each process but the first.
func otherProcesses() (stats []string) {
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		if stat, err := os.ReadFile(path); err == nil && path != "/proc/1/stat" {
			stats = append(stats, string(stat))
		}
	}
	return stats
}

// This is the trial launch of a slave in an ordinary container, whose /proc is partly masked.
func TestAFailedInitIsReapedBeforeItsContainerEnds(t *testing.T) {
	asProcessOne(t, func() {
		const nobody = 65534
		require.NoError(t, unix.Mount(os.DevNull, "/proc/version", "", unix.MS_BIND, ""))
		require.NoError(t, syscall.Setgid(nobody))
		require.NoError(t, syscall.Setuid(nobody))
		require.NoError(t, unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0))
		namespaces, err := namespace.New(namespace.Config{})
		if err != nil {
			t.Skip(err)
		}
		for range 50 { // the end of init races with that of its supervisor
			b := newBench(t)
			ev, err := b.r.Try(t.Context(), b.spec("trial", "true"), chainOf(process.Config{}, namespaces))
			require.NoError(t, err)
			require.NoError(t, b.r.Close())
			require.Equal(t, isolation.StartFailed, ev.Kind)
			require.Contains(t, ev.Message, "start the container's init: mount /proc")
			require.Empty(t, otherProcesses())
		}
	})
}

func TestProcessOneReapsOrphansButNotTheProgramsChildren(t *testing.T) {
	asProcessOne(t, func() {
		exitedChild := func() *exec.Cmd {
			cmd := exec.Command("sh", "-c", "exit 7")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			require.NoError(t, cmd.Start())
			testenv.Eventually(t, "the child is a zombie", func() bool {
				_, err := proctree.Identify(cmd.Process.Pid)
				return err != nil
			})
			return cmd
		}
		own := []*exec.Cmd{exitedChild()}
		proctree.ID{PID: 1}.Tag(1) // as if the program ran in a task
		own = append(own, exitedChild())

		b := newBench(t)
		namespaces, err := namespace.New(namespace.Config{})
		require.NoError(t, err)
		killSupervisor := func(id string) {
			spec := b.spec(id, "(setsid sleep 1000 &); sleep 1000 & touch forked; wait")
			b.r.Start(spec, false)
			supervisor := b.supervisorOf(b.started(id))
			testenv.Eventually(t, "the task has forked", func() bool { return count(t, filepath.Join(spec.Sandbox, "forked")) == 1 })
			require.NoError(t, syscall.Kill(supervisor, syscall.SIGKILL))
			require.False(t, b.exited(id).Known)
		}
		killSupervisor("plain")
		b.openWith(namespaces)
		killSupervisor("namespaced")

		testenv.Eventually(t, "the orphans are reaped", func() bool { return len(otherProcesses()) <= len(own) })
		for _, cmd := range own {
			require.EqualError(t, cmd.Wait(), "exit status 7")
		}
	})
}
