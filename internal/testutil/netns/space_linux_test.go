//go:build integration

package netns

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestStart_ProcessOutlivesTheCallersThread(t *testing.T) {
	require.Empty(t, Missing(), "missing prerequisite")
	n, err := New(fmt.Sprintf("meros-thread-%d-", os.Getpid()), "10.79.0.254", nil)
	defer func() { require.NoError(t, n.Close()) }()
	require.NoError(t, err)
	cmd := exec.Command("cat")
	input, err := cmd.StdinPipe()
	require.NoError(t, err)

	var cat *proc.Process
	testenv.OnEndingThread(t, func() { cat, err = n.Bridge.Start(cmd, "") })
	require.NoError(t, err)
	require.Contains(t, n.Bridge.Processes(), cat.Pid())

	_ = input.Close() // it is closed already if cat was killed
	require.NoError(t, cat.Err())
}
