//go:build integration

package command

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A slave with the default address works behind a firewall that drops every connection to it.
func TestSlave_OnlyDialsOut(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	testenv.Programs(t, "ip", "nft")
	claim := harness.New(t)
	network, err := netns.New(claim.Prefix(), "192.0.2.254", map[string]string{"master": "192.0.2.1", "worker": "192.0.2.2"})
	require.NoError(t, err)
	require.NoError(t, network.Filter(`oifname "to-worker" tcp flags & (syn | ack) == syn drop`))

	const address = "192.0.2.1:5050"
	path := func(name string) string { return filepath.Join(claim.Dir, name) }
	start := func(host string, args ...string) *proc.Process {
		return claim.MustStart(t, args[0], network.Node(host), exec.Command(binary, append(args, "--insecure")...))
	}
	try := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
		defer cancel()
		inside := []string{"netns", "exec", string(network.Node("master")), binary, args[0], "--insecure", "--master", address}
		out, err := exec.CommandContext(ctx, "ip", append(inside, args[1:]...)...).CombinedOutput()
		return string(out), err
	}
	must := func(args ...string) string {
		out, err := try(args...)
		require.NoError(t, err, out)
		return out
	}
	await := func(want string, args ...string) {
		testenv.Eventually(t, want, func() bool {
			out, _ := try(args...)
			return strings.Contains(out, want)
		})
	}
	startMaster := func() *proc.Process {
		return start("master", "master", "--listen", address, "--work-dir", path("master"))
	}
	leader := startMaster()
	start("worker", "slave", "--master", address, "--work-dir", path("worker"), "--cgroup-root", claim.Name)
	start("master", "marathon", "--master", address, "--http", "192.0.2.1:8080", "--role", "db")
	await("[", "apps", "--json")
	require.Contains(t, must("run", "--", "expr", "6000", "+", "789"), "6789")

	must("apply", writeTempFile(t, `{"id": "/db", "cpus": 0.1, "mem": 32, "cmd": "echo first >>data/rows; exec tail -f data/rows",
		"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0, "minUptimeSeconds": 0},
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 2}}]}}`))
	await("first", "logs", "/db")
	must("volumes", "save", "/db", path("saved.tar"), "--live")
	must("volumes", "restore", "/db", path("saved.tar"))

	// Followed output outlives the master that relays it.
	start("master", "logs", "--master", address, "--follow", "/db")
	follows := func(want string) {
		testenv.Eventually(t, "logs prints "+want, func() bool {
			out, _ := os.ReadFile(path("logs.log"))
			return strings.Contains(string(out), want)
		})
	}
	follows("first")
	leader.Kill()
	startMaster()
	await("6789", "exec", "/db", "--", "sh", "-c", "expr 6000 + 789 | tee -a data/rows")
	follows("6789")

	await("slave-not-dialable", "status", "--json")
}
