package cgrouptree

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/vm"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

const unifiedDir = "/sys/fs/cgroup"

// The test runs a copy of itself at the root of a cgroup namespace, as in a privileged container.
func TestNamespaceRoot(t *testing.T) {
	testenv.Root(t)
	if !vm.Inside() {
		t.Skip("runs in the VM, from TestVersion2OfAKernelOfItsOwn")
	}
	const variable = "MEROS_TEST_CGROUP_NAMESPACE"
	if state := os.Getenv(variable); state != "" {
		checkNamespaceRoot(t, state)
		return
	}
	k := realKernel{}
	require.NoError(t, k.write(unifiedDir+"/cgroup.subtree_control", "+cpu +memory +pids"))
	for _, state := range []string{"fresh", "threaded"} {
		dir := filepath.Join(unifiedDir, state)
		require.NoError(t, k.mkdir(dir))
		require.NoError(t, k.write(dir+"/cpu.max", "150000 100000"))
		require.NoError(t, k.write(dir+"/memory.max", "256M"))
		require.NoError(t, k.write(dir+"/cgroup.procs", "0"))
		child := exec.Command(os.Args[0], "-test.run=^TestNamespaceRoot$", "-test.v")
		child.Env = append(os.Environ(), variable+"="+state)
		child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWCGROUP}
		out, err := child.CombinedOutput()
		require.NoError(t, k.write(unifiedDir+"/cgroup.procs", "0"))
		require.NoError(t, err, "%s: %s", state, out)
		require.DirExists(t, filepath.Join(dir, mainLeaf))
	}
}

func checkNamespaceRoot(t *testing.T, state string) {
	require.NoError(t, syscall.Unmount(unifiedDir, syscall.MNT_DETACH))
	require.NoError(t, syscall.Mount("cgroup2", unifiedDir, "cgroup2", 0, ""))
	if state == "threaded" { // as release 4 leaves it
		require.NoError(t, realKernel{}.write(unifiedDir+"/cgroup.subtree_control", "+cpu"))
		require.Error(t, realKernel{}.write(unifiedDir+"/cgroup.subtree_control", "+memory"))
	}
	want := Capacity{CPUs: 1.5, Memory: 256 * mebi}
	require.Equal(t, want, TaskCapacity(&Config{}))

	i, err := New(Config{Slave: "s"})
	require.NoError(t, err)
	require.Equal(t, want, TaskCapacity(nil))
	run(t, i, isolationtest.Spec(t, "c", filling(64)))
	limitation, err := i.Watch(t.Context(), "c")
	require.NoError(t, err)
	require.Equal(t, offer.ReasonContainerLimitationMemory, limitation.Reason)
	require.NoError(t, i.Cleanup(ctx, "c"))
}
