package slurm

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A step's time limit stops its tasks without the supervisor.
func TestSignalGroup_SIGTERMContinuesAStoppedTask(t *testing.T) {
	cmd := exec.Command("sh", "-c", "trap 'exit 7' TERM; kill -STOP $$; while :; do sleep 0.05; done")
	cmd.SysProcAttr = ownGroup()
	require.NoError(t, cmd.Start())
	defer func() { _ = cmd.Process.Kill() }()
	var status syscall.WaitStatus
	testenv.Eventually(t, "it is stopped", func() bool {
		pid, _ := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED|syscall.WNOHANG, nil)
		return pid > 0
	})

	signalGroup(cmd.Process.Pid, sigTerm)
	testenv.Eventually(t, "it has ended", func() bool {
		pid, _ := syscall.Wait4(cmd.Process.Pid, &status, syscall.WNOHANG, nil)
		return pid > 0
	})
	require.Equal(t, 7, status.ExitStatus())
}
