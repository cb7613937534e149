//go:build integration

package command

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// In the fixture, a permanent and an ephemeral slave are unreachable. Another ephemeral slave was
// running a job when the power failed, so its journal still has its padding.
func TestStoredEphemeralSlaves(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := &storedCluster{cluster: &cluster{t: t}, kind: "raft"}
	if *writeFixtures != "" {
		c.dir = folder(t)
	} else {
		c.dir = unpackFixture(t, "v7/ephemeral")
	}
	c.letTasksIn()
	c.seeds = "127.0.0.1:14856" // part of the fixture; no other test is given this port

	startMaster := func(flags ...string) {
		args := []string{"master", "--listen", c.seeds, "--work-dir", c.path("master"), "--prune-age", "500000h"}
		c.nodes = append(c.nodes, startNode(t, c.dir, "master", append(args, flags...)...))
	}
	startSlave := func(name, workDir, flag string) *node {
		return startNode(t, c.dir, name, "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", workDir,
			"--hostname", name, "--resources", "cpus:2;mem:512;disk:512", "--isolation", "process", flag)
	}

	if *writeFixtures != "" {
		startMaster("--reregister-timeout", "1s", "--small-cluster-hold=-1s")
		c.nodes = append(c.nodes, startSlave("busy-host", c.path("slave"), "--ephemeral"))
		c.operate("submit", "--id", "job", "--retries", "1", "--cpus", "0.1", "--mem", "32", "--", "sleep", "1000")
		c.awaitRunning("job")
		for name, flag := range map[string]string{"kept-host": "--ephemeral=false", "spot-host": "--ephemeral"} {
			slave := startSlave(name, folder(t), flag)
			c.output(name, "slaves")
			slave.kill()
		}
		c.output("(kept-host) is unreachable", "status")
		c.output("(spot-host) is ephemeral and unreachable", "status")
		c.cutPowerAndArchive(filepath.Join(*writeFixtures, "ephemeral.tar.gz"))
		return
	}

	journal, err := os.ReadFile(c.path("slave/meta/journal"))
	require.NoError(t, err)
	require.True(t, bytes.HasSuffix(journal, make([]byte, 4096)), "the journal is padded")

	startMaster("--ephemeral-prune-age", "1s")
	startSlave("busy-host", c.path("slave"), "--ephemeral")
	c.awaitRunning("job.2")
	require.Contains(t, c.slaveIDs(), "s-1")
	testenv.Eventually(t, "only the ephemeral slave is pruned", func() bool {
		out, _, _ := runMeros(t, c.args("status")...)
		return strings.Contains(out, "(kept-host) is unreachable") && !strings.Contains(out, "spot-host")
	})
	c.output("", "batch", "cancel", "job")
	testenv.Eventually(t, "the job has ended", func() bool { return len(c.tasks()) == 0 })
}
