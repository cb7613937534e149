//go:build integration

package thread

import (
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

const ownNetwork = "/proc/thread-self/ns/net"

func TestInNetwork_EndsNoThreadWithChildren(t *testing.T) {
	testenv.Root(t)
	var network *os.File
	var name string
	var err error
	Disposable(func() {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			name, _ = os.Readlink(ownNetwork)
			network, err = os.Open(ownNetwork)
		}
	})
	require.NoError(t, err)
	defer network.Close()

	parents := startChildren(t)
	for range 50 {
		var inside string
		require.NoError(t, InNetwork(network, func() { inside, _ = os.Readlink(ownNetwork) }))
		require.Equal(t, name, inside)

		outside, _ := os.Readlink(ownNetwork)
		require.NotEqual(t, name, outside)
	}
	require.False(t, slices.ContainsFunc(parents, hasEnded))
}

// There, no thread can return to the host's network.
func TestInNetwork_AsRootOfAUserNamespace(t *testing.T) {
	testenv.Root(t)
	root := []syscall.SysProcIDMap{{Size: 1}}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestInNetwork_EndsNoThreadWithChildren$")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: root, GidMappings: root}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS")
}
