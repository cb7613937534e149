//go:build integration

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// Three masters that elect among themselves become two that meet on ZooKeeper, and those become one that elects itself. A command and its slave, which
// was told the masters' addresses once, notice two pauses.
func TestAClusterMovesToZooKeeperAndBackWhileATaskRuns(t *testing.T) {
	t.Parallel()
	zk := startZooKeeper(t, zkserver.Options{}).Address
	c := startCluster(t, 3, 1)
	addresses := strings.Split(c.seeds, ",")
	release := c.steady()
	slaves := c.slaveIDs()
	require.Len(t, slaves, 1)
	stop := func() {
		for _, a := range addresses {
			if c.masters[a] != nil {
				c.masters[a].kill()
			}
		}
		clear(c.masters)
	}
	same := func() {
		t.Helper()
		testenv.Eventually(t, "the command is known to the new masters", func() bool { return c.running("steady") == 1 })
		require.Equal(t, slaves, c.slaveIDs())
	}

	first := filepath.Join(c.dir, "first")
	raft := c.save(first)
	stop()
	secret := filepath.Join(c.dir, "zk")
	require.NoError(t, os.WriteFile(secret, []byte("zk://meros:secret@"+zk+"/moved\n"), 0o600))
	out, errs, code := runMeros(t, "snapshot", "restore", first, "--zk", "file://"+secret)
	require.Zero(t, code, errs)
	require.Contains(t, out, raft.ClusterID)
	require.Contains(t, out, "with --zk and empty work directories")
	require.NotContains(t, out+errs, "secret")
	onZK := func(name, address string) {
		c.masters[address] = startNode(t, c.dir, name, "master", "--listen", address, "--zk", "file://"+secret, "--zk-session-timeout", "4s", "--work-dir", filepath.Join(c.dir, name))
	}
	onZK("zk-1", addresses[0])
	onZK("zk-2", addresses[1])
	same()

	// The path is a cluster's now: it is not filled a second time.
	_, errs, code = runMeros(t, "snapshot", "restore", first, "--zk", "file://"+secret)
	require.Equal(t, 1, code)
	require.Contains(t, errs, `is not empty: it belongs to the cluster "meros"`)
	require.Equal(t, 1, strings.Count(errs, "\n"), errs)

	second := filepath.Join(c.dir, "second")
	ensemble := c.save(second)
	require.Equal(t, raft.ClusterID, ensemble.ClusterID)
	require.Greater(t, ensemble.Reign, raft.Reign)
	require.Greater(t, ensemble.Index, raft.Index)
	stop()
	back := filepath.Join(c.dir, "back")
	_, errs, code = runMeros(t, "snapshot", "restore", second, "--work-dir", back, "--advertise", addresses[2])
	require.Zero(t, code, errs)
	c.masters[addresses[2]] = startNode(t, c.dir, "back", "master", "--listen", addresses[2], "--work-dir", back)
	same()
	third := c.save(filepath.Join(c.dir, "third"))
	require.Equal(t, raft.ClusterID, third.ClusterID)
	require.Greater(t, third.Reign, ensemble.Reign)
	release()
}
