//go:build integration

package procfs

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestAsOwner_ReadsWithoutPtraceAndLeavesNoTrace(t *testing.T) {
	testenv.Root(t)
	cmd := exec.CommandContext(t.Context(), "sleep", "1000")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65533}}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	require.NoError(t, unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0)) // the child has reset it

	runtime.LockOSThread() // for good: the thread loses a capability
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var before, after [2]unix.CapUserData
	require.NoError(t, unix.Capget(header, &before[0]))
	before[0].Effective &^= 1 << unix.CAP_SYS_PTRACE
	require.NoError(t, unix.Capset(header, &before[0]))

	link := fmt.Sprintf("/proc/%d/fd/0", cmd.Process.Pid)
	testenv.Eventually(t, "the descriptor is readable", func() bool {
		var target string
		AsOwner(cmd.Process.Pid, func() { target, _ = os.Readlink(link) })
		return target == os.DevNull
	})

	_, err := os.Readlink(link)
	require.ErrorIs(t, err, os.ErrPermission)
	require.NoError(t, unix.Capget(header, &after[0]))
	require.Equal(t, before, after)
	dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0)
	require.NoError(t, err)
	require.Equal(t, 1, dumpable)
}
