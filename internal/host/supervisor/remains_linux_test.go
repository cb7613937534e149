package supervisor

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
)

// After a restart of the slave's container the boot ID is the same, and a recorded PID may name the
// session of an unrelated daemon. Its leader has exited, so there is no start time to compare.
func TestKillRemains_SparesASessionWithAReusedPID(t *testing.T) {
	t.Parallel()
	pid1, err := proctree.Identify(1)
	if err != nil || pid1.Start < 2 {
		t.Skip("needs a visible process 1 that started after the boot")
	}
	leader := exec.Command("sh", "-c", "sleep 200 >/dev/null 2>&1 & echo $!")
	leader.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, err := leader.Output()
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
	require.NoError(t, err)
	daemon, err := proctree.Identify(pid)
	require.NoError(t, err)
	defer func() { _ = daemon.Signal(syscall.SIGKILL) }()
	killTaskStartedAt := func(start uint64) {
		dir := t.TempDir()
		require.NoError(t, writeLaunchRecord(dir, &launchRecord{Spec: &isolation.Spec{Container: "a"}}))
		require.NoError(t, appendRecord(dir, processKind, proctree.ID{PID: leader.Process.Pid, Start: start, Boot: daemon.Boot}))
		killRemains(dir)
	}

	killTaskStartedAt(pid1.Start - 1)
	require.True(t, daemon.Alive(), "the task ran in an earlier PID namespace")

	killTaskStartedAt(pid1.Start)
	testenv.Eventually(t, "the session of a task of this namespace is killed", func() bool { return !daemon.Alive() })
}
