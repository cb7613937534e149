package proctree

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnIDIsOfOneProcessOnly(t *testing.T) {
	cmd := exec.Command("sleep", "1000")
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	id, err := Identify(cmd.Process.Pid)
	require.NoError(t, err)
	require.True(t, id.Alive())
	other := id
	other.Start--
	require.False(t, other.Alive(), "another process that had the same number")
	require.ErrorIs(t, other.Signal(syscall.SIGKILL), ErrGone)
	require.True(t, id.Alive(), "it was not hit")
	require.NoError(t, id.Signal(syscall.SIGKILL))
	_ = cmd.Wait()
	require.False(t, id.Alive())
	require.ErrorIs(t, id.Signal(syscall.SIGKILL), ErrGone)
	_, err = Identify(cmd.Process.Pid)
	require.ErrorIs(t, err, ErrGone)
}

func TestAProcessThatBecomesAnotherProgramIsLookedAtAgain(t *testing.T) {
	looks := map[int]int{}
	found := marked([]int{1, 2, 3, 4, 5}, func(pid int) (has, shows bool) {
		looks[pid]++
		switch pid {
		case 1:
			return true, true
		case 2:
			return false, true
		case 3:
			return looks[pid] == markedLooks, looks[pid] == markedLooks
		case 4:
			return false, looks[pid] == 2
		}
		return false, false // it has no environment
	})
	require.Equal(t, []int{1, 3}, found)
	require.Equal(t, map[int]int{1: 1, 2: 1, 3: markedLooks, 4: 2, 5: markedLooks}, looks)
}

func TestRootAndSessionZeroNameNothing(t *testing.T) {
	for _, n := range []int{-1, 0, 1} {
		require.Zero(t, KillTree(n, n))
	}
}

func TestWaitingForAnEndIsOverWhenTheTimeIs(t *testing.T) {
	self, err := Identify(os.Getpid())
	require.NoError(t, err)
	for _, late := range []time.Duration{-time.Second, 0, time.Millisecond, 20 * time.Millisecond} {
		self.Ending()(late)
	}
	require.True(t, self.Alive())
}
