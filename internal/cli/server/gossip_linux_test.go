package server

import (
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Each case runs in a process with a network namespace of its own.
func TestGossip_AnnouncedAddress(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "ip")
	const inNamespace = "MEROS_TEST_GOSSIP_NAMESPACE"
	const docker, public, nat = "172.17.0.1/16", "192.0.2.5/24", "203.0.113.9"
	for name, c := range map[string]struct{ addresses, bind, advertise, want string }{
		"BesideDocker":   {docker + " " + public, "0.0.0.0:7946", "192.0.2.5", "192.0.2.5"},
		"OnlyPublic":     {public, ":7946", "192.0.2.5", "192.0.2.5"},
		"IPv6Wildcard":   {public, "[::]:0", "192.0.2.5", "192.0.2.5"},
		"OnlyIPv6":       {"2001:db8::5/64", "0.0.0.0:7946", "[2001:db8::5]", "2001:db8::5"},
		"NAT":            {docker, "0.0.0.0:7946", nat, "172.17.0.1"},
		"NATAndIPv6":     {docker, "[::]:7946", nat, "172.17.0.1"},
		"NATOnlyPublic":  {public, "0.0.0.0:7946", nat, nat},
		"Loopback":       {docker, "0.0.0.0:7946", "127.0.0.1", "172.17.0.1"},
		"UnknownName":    {docker, "0.0.0.0:7946", "not..valid", "172.17.0.1"},
		"SpecificListen": {docker + " " + public, "172.17.0.1:7946", "192.0.2.5", "172.17.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(inNamespace) == "" {
				child := testenv.Child(inNamespace + "=1")
				child.Args = append(child.Args, "-test.v", "-test.timeout=2m", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
				child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
				out, err := child.CombinedOutput()
				require.NoError(t, err, "%s", out)
				require.Contains(t, string(out), "--- PASS: "+t.Name())
				return
			}
			script := "link set lo up\nlink add br0 up type bridge\n"
			for address := range strings.FieldsSeq(c.addresses) {
				script += "addr add " + address + " dev br0 nodad\n"
			}
			require.NoError(t, netns.Tool(script, "ip", "-batch", "-"))

			flags := gossipFlags{bind: c.bind}
			g, err := flags.start(t.Context(), gossipSelf{role: "slave", address: "0.0.0.0:5051", advertise: c.advertise + ":15051",
				logger: slog.New(slog.DiscardHandler), insecure: true})
			require.NoError(t, err)
			defer g.stop()

			host, port, err := net.SplitHostPort(g.node.Address())
			require.NoError(t, err)
			require.Equal(t, c.want, host)
			require.NotContains(t, []string{"0", "5051", "15051"}, port, "it must be the gossip's port")
			if c.want != nat {
				conn, err := net.Dial("tcp", g.node.Address())
				require.NoError(t, err)
				require.NoError(t, conn.Close())
			}
		})
	}
}
