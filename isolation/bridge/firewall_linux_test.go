package bridge

import (
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

// inOwnNetwork runs the test again in a new network namespace, and reports true only there.
func inOwnNetwork(t *testing.T) bool {
	testenv.Root(t)
	testenv.Programs(t, "nft")
	own, err := os.Readlink("/proc/self/ns/net")
	require.NoError(t, err)
	if host := os.Getenv(inside); host != "" {
		require.True(t, strings.HasPrefix(host, "net:") && host != own, "this is not a namespace of the test")
		lo, err := netlink.LinkByName("lo")
		require.NoError(t, err)
		require.NoError(t, netlink.LinkSetUp(lo))
		return true
	}
	t.Parallel()
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), inside+"="+own)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // the signal comes when the starting thread ends
	defer runtime.UnlockOSThread()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return false
}

// addOtherHost starts a server at 192.0.2.2:7000, in a namespace that reaches this one at 192.0.2.1
// and has no route to the bridge's subnet.
func addOtherHost(t *testing.T) {
	wire := &isolator{cfg: Config{Subnet: netip.MustParsePrefix("192.0.2.0/24"), Name: "wire"}, link: "wire", gateway: netip.MustParseAddr("192.0.2.1")}
	require.NoError(t, wire.raise())
	require.NoError(t, wire.plug(&member{address: netip.MustParseAddr("192.0.2.2")}, "out", apart(t, "192.0.2.2:7000")))
}

func TestLacksNamesAFirewallAndHowToOpenIt(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	testenv.Programs(t, "iptables")
	addOtherHost(t)
	i, err := New(Config{Subnet: netip.MustParsePrefix("10.99.0.0/24"), Name: "test"})
	require.NoError(t, err)
	spec := isolationtest.Spec(t, "a", "true")
	spec.Network, spec.Ports = offer.NetworkBridge, []offer.PortMapping{{Host: 31000, Container: 80}}
	require.NoError(t, i.Prepare(t.Context(), spec, &isolation.Plan{}))
	require.NoError(t, i.Attach(t.Context(), "a", apart(t, ":80")))
	sh := func(script string) {
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	open := func() bool {
		in, _ := ask("192.0.2.2:7000", "192.0.2.1:31000")
		out, _ := ask("127.0.0.1:31000", "192.0.2.2:7000")
		return in == "192.0.2.2" && out == "192.0.2.1"
	}
	testenv.Eventually(t, "packets pass", open)
	lacks := i.(isolation.Lacker).Lacks
	require.Empty(t, lacks())

	for n, firewall := range []string{
		"nft 'table inet host { chain through { type filter hook forward priority 0; policy drop; }; }'",
		"iptables -P FORWARD DROP", // as Docker and ufw leave it
	} {
		sh(firewall)
		if n == 0 {
			answer, _ := ask("192.0.2.2:7000", "192.0.2.1:31000")
			require.Contains(t, answer, "timeout")
		}
		require.Len(t, lacks(), 1, firewall)
		_, commands, _ := strings.Cut(lacks()[0], "allow them with: ")
		require.Equal(t, []string{commands}, i.(*isolator).FirewallCommands())
		sh(commands)
		require.Empty(t, lacks())
		testenv.Eventually(t, "packets pass after "+commands, open)
	}
}
