package harness

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// useOneSlot gives the test a slot of its own, and returns a check of whether it is free.
func useOneSlot(t *testing.T) (isFree func() bool) {
	usual := slotPrefix
	t.Cleanup(func() { slotPrefix = usual })
	slotPrefix = t.TempDir() + "/"
	t.Setenv("TEST_CLUSTERS", "1")
	return func() bool {
		slot, err := takeSlot(0)
		return err == nil && slot.Close() == nil
	}
}

func TestAdmit_HoldsOneSlotForATest(t *testing.T) {
	isFree := useOneSlot(t)
	t.Run("holder", func(t *testing.T) {
		Admit(t)
		require.False(t, isFree())
		t.Setenv("TEST_CLUSTERS", "2")
		Admit(t)
		t.Run("subtest", func(t *testing.T) {
			Admit(t)
			require.True(t, isFree(), "the second slot")
		})
	})
	require.True(t, isFree())
}

func TestTakeSlot_WaitsForAKilledProcess(t *testing.T) {
	isFree := useOneSlot(t)
	slot, err := takeSlot(0)
	require.NoError(t, err)
	cmd := exec.Command("sleep", "1000")
	cmd.ExtraFiles = []*os.File{slot}
	holder, err := proc.Start(cmd, "")
	require.NoError(t, err)
	defer holder.Kill()
	require.NoError(t, slot.Close())
	require.False(t, isFree())

	go holder.Kill()
	slot, err = takeSlot(testenv.Timeout)
	require.NoError(t, err)
	require.NoError(t, slot.Close())
}

func TestNew_RemovesOnlyItsOwn(t *testing.T) {
	useOneSlot(t)
	other := New(t)
	var c *Cluster
	var node, neighbour *proc.Process
	t.Run("owner", func(t *testing.T) {
		c = New(t)
		neighbour = other.MustStart(t, "neighbour", Local, exec.Command("tail", "-F", c.Dir+"0/file"))
		node = c.MustStart(t, "node", Local, exec.Command("sleep", "1000"))
		require.NoError(t, node.Signal(syscall.SIGSTOP))
		const orphan = `mkdir "$0"; cd "$0"; sleep 1000 & echo last words`
		c.MustStart(t, "slave", Local, exec.Command("sh", "-c", orphan, c.Path("sandbox"))).Wait()
		require.ErrorContains(t, c.AwaitIdle(0), "left behind: process")
		require.Contains(t, c.Logs(), "== slave.log\nlast words")
	})
	require.Empty(t, c.left())
	require.False(t, node.Running())
	require.True(t, neighbour.Running())
}
