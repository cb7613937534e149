package node_test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
)

// Executors that speak HTTP know the slave only by the address that it had at their start.
func TestNodeKeepsItsSlavesPort(t *testing.T) {
	t.Parallel()
	cfg := meros.Config{Dir: t.TempDir(), Listen: freeAddress(t)}
	runOnce := func() (slaveAddress string) {
		n := newNode(t, cfg)
		stop := run(t, n)
		c, err := meros.NewClient(n)
		require.NoError(t, err)
		defer c.Close()
		slaves, err := c.Slaves(t.Context())
		require.NoError(t, err)
		require.NoError(t, stop())
		return slaves[0].Address
	}
	first := runOnce()
	require.Equal(t, first, runOnce())

	squatter, err := net.Listen("tcp", first)
	require.NoError(t, err)
	second := runOnce()
	require.NotEqual(t, first, second)
	require.NoError(t, squatter.Close())
	require.Equal(t, second, runOnce())

	// This is the stored format. A file that is damaged counts as missing.
	file := filepath.Join(cfg.Dir, "slave", "meta", "port")
	_, port, _ := net.SplitHostPort(first)
	require.NoError(t, os.WriteFile(file, []byte(port), 0o600))
	require.Equal(t, first, runOnce())
	require.NoError(t, os.WriteFile(file, []byte("\x00"), 0o600))
	require.NotEmpty(t, runOnce())
}
