package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestTheNextLabRemovesWhatAKilledOneHasLeft makes what a lab makes in the name of a process that has ended.
func TestTheNextLabRemovesWhatAKilledOneHasLeft(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "ip", "nft", "mkfs.ext4", "fsfreeze")
	owner, err := proc.Start(exec.Command("sleep", "1000"), "") // while it lives, other suites leave the lab alone
	require.NoError(t, err)
	t.Cleanup(owner.Kill)
	dead := clusterOf(fmt.Sprint(owner.Pid(), ".0"))
	t.Cleanup(func() { _ = dead.Remove() })
	require.NoError(t, os.Mkdir(dead.Dir, 0o755))
	n, err := netns.New(dead.Prefix(), "10.77.0.1", map[string]string{"s1": "10.77.0.2"})
	require.NoError(t, err)
	disk, err := netns.MountDisk(dead.Path("s1"))
	require.NoError(t, err)
	require.NoError(t, disk.Freeze())
	for _, root := range cgroupRoots() {
		_ = os.MkdirAll(filepath.Join(root, dead.Name, "inner"), 0o755) // where one can be made
	}
	left, err := n.Node("s1").Start(exec.Command("sh", "-c", `: >"$0"/file; exec sleep 1000`, dead.Path("s1")), "")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(dead.left()), 5)

	living := clusterOf(fmt.Sprint(os.Getppid(), ".0")) // a lab that is about to begin is left alone
	require.NoError(t, os.Mkdir(living.Dir, 0o755))
	t.Cleanup(func() { _ = os.RemoveAll(living.Dir) })

	owner.Kill()
	require.NoError(t, sweep())
	testenv.Eventually(t, "the lab is gone", func() bool { return len(dead.left()) == 0 }) // another suite may sweep too
	require.Equal(t, syscall.SIGKILL, left.Wait().Sys().(syscall.WaitStatus).Signal())
	require.DirExists(t, living.Dir)

	elsewhere := netns.Space(living.Prefix() + "s1") // a lab whose directory is in another mount namespace
	require.NoError(t, netns.Tool("", "ip", "netns", "add", string(elsewhere)))
	t.Cleanup(func() { _ = netns.Tool("", "ip", "netns", "del", string(elsewhere)) })
	require.NoError(t, os.Remove(living.Dir))
	require.NoError(t, sweep())
	require.FileExists(t, elsewhere.Path())
}

func TestRemove_EndsAFrozenTask(t *testing.T) {
	c, _, task := startFrozenTask(t)
	require.NoError(t, c.Remove())
	require.False(t, task.Running())
}

func TestPowerOff_EndsAFrozenTask(t *testing.T) {
	_, host, task := startFrozenTask(t)
	require.NoError(t, PowerOff(host.Path()))
	require.Equal(t, -1, ExitCode(t, "the task", task))
}

func startFrozenTask(t *testing.T) (*Cluster, netns.Space, *proc.Process) {
	testenv.Root(t)
	if _, err := os.Stat(filepath.Join(cgroupsDir, "freezer")); err != nil {
		t.Skip("only the freezer of cgroup v1 holds back SIGKILL")
	}
	c := New(t)
	host := netns.Space(c.Prefix() + "s1")
	require.NoError(t, netns.Tool("", "ip", "netns", "add", string(host)))
	task := c.MustStart(t, "task", host, exec.Command("sleep", "3600"))
	group := filepath.Join(cgroupsDir, "freezer", c.Name, "task")
	require.NoError(t, os.MkdirAll(group, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(task.Pid())), 0))
	state := filepath.Join(group, "freezer.state")
	require.NoError(t, os.WriteFile(state, []byte("FROZEN"), 0))
	testenv.Eventually(t, "the task is frozen", func() bool {
		text, _ := os.ReadFile(state)
		return string(text) == "FROZEN\n"
	})
	return c, host, task
}
