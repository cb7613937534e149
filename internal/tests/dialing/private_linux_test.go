//go:build integration

package dialing

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

const isolatedVariable = "DIALING_TEST_ISOLATED"

// inOwnNetwork runs the test again in a network namespace, and reports whether this is that run.
func inOwnNetwork(t *testing.T) bool {
	if os.Getenv(isolatedVariable) != "" {
		testenv.ExitWithParent()
		require.NoError(t, exec.Command("ip", "link", "set", "lo", "up").Run())
		return true
	}
	child := testenv.Child(isolatedVariable + "=1")
	child.Args = append(child.Args, "-test.run", "^"+t.Name()+"$")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return false
}

func TestDial_PrivateServicesStayPrivate(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "ip", "nft")
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	c := start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
		cfg.Slave.Discovery = slave.DiscoveryConfig{Enabled: true, DNS: "127.0.0.1:0", Resolvers: []string{"127.0.0.1:1"}}
	}})
	c.serve("shared", greeter{Host: "node0", Access: offer.AccessCluster})
	c.serve("secret", greeter{Host: "node0", Access: offer.AccessTenant})
	c.requireReaches(c.Node(0).Dial, "secret") // as root

	got, err := fetch.Call(c.ctx, c.jobs, "", "http://shared.meros/")
	require.NoError(t, err)
	require.Equal(t, "shared", got)
	refused, err := isRefused.Call(c.ctx, c.jobs, "", "secret.meros:80")
	require.NoError(t, err)
	require.True(t, refused)
}
