package bridge

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	inside = "MEROS_TEST_INSIDE" // the host's network namespace, when the test runs in its own
	serve  = "MEROS_TEST_SERVE"  // this is a program on a machine, or in a container, that serves here
)

func TestMain(m *testing.M) {
	if address := os.Getenv(serve); address != "" {
		server(address)
	}
	os.Exit(m.Run())
}

// server tells who asks, or what somebody else answers whom it is told to ask; to datagrams it says who it is itself.
func server(address string) {
	go func() {
		c, err := net.ListenPacket("udp", ":53")
		for b := make([]byte, 1); err == nil; {
			var from net.Addr
			if _, from, err = c.ReadFrom(b); err == nil {
				own, _ := net.InterfaceAddrs() // of version 4 and 6
				_, err = c.WriteTo(fmt.Append(nil, own), from)
			}
		}
	}()
	ln, err := net.Listen("tcp", address)
	for err != nil { // until this machine has the address
		time.Sleep(time.Millisecond)
		ln, err = net.Listen("tcp", address)
	}
	for {
		c, err := ln.Accept()
		if err != nil {
			os.Exit(1)
		}
		go func() {
			defer c.Close()
			line, _ := bufio.NewReader(c).ReadString('\n')
			if other := strings.TrimSpace(line); other != "" {
				answer, err := ask(other, "")
				fmt.Fprint(c, answer, err)
				return
			}
			host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
			fmt.Fprint(c, host)
		}()
	}
}

// ask returns what a server says, which is to ask another if that is not empty.
func ask(address, other string) (string, error) {
	c, err := net.DialTimeout("tcp", address, 5*time.Second)
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprintln(c, other)
	b, err := io.ReadAll(c)
	return strings.TrimSuffix(string(b), "<nil>"), err
}

// apart starts this program with a network of its own.
func apart(t *testing.T, address string) int {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = []string{serve + "=" + address}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	p, err := proc.OnOwnThread(func() (*proc.Process, error) { return proc.Start(cmd, "") })
	require.NoError(t, err)
	t.Cleanup(p.Kill)
	return p.Pid()
}

func TestContainersBehindAMachine(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	ctx := t.Context()
	addOtherHost(t)

	cfg := Config{Subnet: netip.MustParsePrefix("10.99.0.0/24"), Name: "test"}
	start := func() isolation.Isolator {
		i, err := New(cfg)
		require.NoError(t, err)
		return i
	}
	first := start()
	specs := map[string]*isolation.Spec{}
	for n, name := range []string{"a", "b"} {
		s := isolationtest.Spec(t, name, "true")
		port := uint16(31000 + n)
		s.Network, s.Resources = offer.NetworkBridge, resource.Must(fmt.Sprintf("ports:[%d-%d]", port, port))
		s.Ports = []offer.PortMapping{{Host: port, Container: 80}, {Host: port, Container: 53, UDP: true}}
		require.NoError(t, first.Prepare(ctx, s, &isolation.Plan{}))
		pid := apart(t, ":80")
		require.NoError(t, first.Attach(ctx, name, pid))
		require.NoError(t, first.Attach(ctx, name, pid), "once more")
		specs[name] = s
	}
	reached := func(who, other, want string) {
		t.Helper()
		testenv.Eventually(t, fmt.Sprintf("%s asks %q and hears %s", who, other, want), func() bool {
			answer, err := ask(who, other)
			return err == nil && answer == want
		})
	}
	defer func() {
		if t.Failed() {
			out, _ := exec.Command("nft", "list", "ruleset").CombinedOutput()
			t.Logf("%s", out)
		}
	}()
	for _, address := range []string{"127.0.0.1:31000", "127.0.0.1:31001"} {
		reached(address, "", "10.99.0.1")
	}
	for _, own := range []string{"192.0.2.1:31000", "10.99.0.1:31000"} { // from the machine itself, by its other names
		_, err := ask(own, "")
		require.NoError(t, err, own)
	}
	reached("192.0.2.2:7000", "192.0.2.1:31000", "192.0.2.2")  // from elsewhere, whose name a container learns
	reached("127.0.0.1:31000", "192.0.2.2:7000", "192.0.2.1")  // a container reaches others in the machine's name,
	reached("127.0.0.1:31000", "192.0.2.1:31001", "10.99.0.1") // another container by the machine,
	reached("127.0.0.1:31000", "192.0.2.1:31000", "10.99.0.1") // and itself
	_, err := ask("192.0.2.1:31002", "")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)

	for command, lost := range map[string]bool{"list ruleset": false, "flush ruleset": true, "flush table ip meros_test": true} {
		require.NoError(t, nft(ctx, command))
		restored, err := first.(*isolator).RestoreRules(ctx)
		require.NoError(t, err)
		require.Equal(t, lost, restored, command)
		reached("192.0.2.2:7000", "192.0.2.1:31000", "192.0.2.2")
	}

	datagrams, err := net.Dial("udp", "127.0.0.1:31007") // from one port to one port, all the time
	require.NoError(t, err)
	defer datagrams.Close()
	for _, name := range []string{"", "d", "e"} {
		if name != "" {
			s := isolationtest.Spec(t, name, "true")
			s.Network, s.Resources = offer.NetworkBridge, resource.Must("ports:[31007-31007]")
			s.Ports = []offer.PortMapping{{Host: 31007, Container: 53, UDP: true}}
			require.NoError(t, first.Prepare(ctx, s, &isolation.Plan{}))
			require.NoError(t, first.Attach(ctx, name, apart(t, ":80")))
		}
		heard := func() string {
			b := make([]byte, 100)
			_, _ = datagrams.Write([]byte("x"))
			_ = datagrams.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
			n, _ := datagrams.Read(b)
			return string(b[:n])
		}
		if name == "" {
			require.Empty(t, heard())
			continue
		}
		want := first.(*isolator).held[name].address.String() + "/24"
		testenv.Eventually(t, name+" answers", func() bool { return strings.Contains(heard(), want) })
		require.NoError(t, first.Cleanup(ctx, name))
	}

	second := start() // the slave was killed; one container has ended meanwhile
	require.NoError(t, second.(isolation.Recoverer).Recover(ctx, []isolation.Recovered{{Spec: specs["a"]}}))
	reached("192.0.2.2:7000", "192.0.2.1:31000", "192.0.2.2")
	_, err = ask("127.0.0.1:31001", "")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.Equal(t, first.(*isolator).held["a"], second.(*isolator).held["a"])
	_, err = netlink.LinkByName(second.(*isolator).cable("b"))
	require.ErrorAs(t, err, new(netlink.LinkNotFoundError))

	require.ErrorContains(t, func() error {
		s := isolationtest.Spec(t, "c", "true")
		s.Network = offer.NetworkBridge
		require.NoError(t, second.Prepare(ctx, s, &isolation.Plan{}))
		return second.Attach(ctx, "c", os.Getpid())
	}(), "is in the host's network namespace")
	for range 2 {
		for _, name := range []string{"a", "b", "c", "never-heard-of"} {
			require.NoError(t, second.Cleanup(ctx, name))
		}
	}
	_, err = ask("127.0.0.1:31000", "")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	links, err := netlink.LinkList()
	require.NoError(t, err)
	for _, l := range links {
		require.False(t, strings.HasPrefix(l.Attrs().Name, "mc-"), l.Attrs().Name)
	}

	_, err = New(Config{Subnet: netip.MustParsePrefix("192.0.0.0/16"), Name: "other"})
	require.ErrorContains(t, err, "has 192.0.2.1/24 in it already")
	isolationtest.TestIsolator(t, func(t *testing.T) isolation.Isolator { return start() }, func(t *testing.T) int { return apart(t, ":80") })

	cfg.Subnet = netip.MustParsePrefix("10.98.0.0/16") // another than before
	start()
	bridge, err := netlink.LinkByName(linkOf(cfg.Name))
	require.NoError(t, err)
	own, err := netlink.AddrList(bridge, netlink.FAMILY_V4)
	require.NoError(t, err)
	require.Len(t, own, 1)
	require.Equal(t, "10.98.0.1/16", own[0].IPNet.String())
	for _, name := range []string{cfg.Name, "other", "never"} {
		require.NoError(t, Remove(ctx, name))
		_, err = netlink.LinkByName(linkOf(name))
		require.ErrorAs(t, err, new(netlink.LinkNotFoundError))
	}
	out, err := exec.Command("nft", "list", "ruleset").CombinedOutput()
	require.NoError(t, err)
	require.Empty(t, string(out))
}

func TestAddressesAreUsedInTurn(t *testing.T) {
	i := &isolator{cfg: Config{Subnet: netip.MustParsePrefix("10.0.0.0/29")}, gateway: netip.MustParseAddr("10.0.0.1"), last: netip.MustParseAddr("10.0.0.1"), held: map[string]*member{}}
	for n := 2; n <= 6; n++ {
		a, err := i.free()
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint("10.0.0.", n), a.String())
		i.held[fmt.Sprint(n)] = &member{address: a}
	}
	_, err := i.free()
	require.ErrorContains(t, err, "use every address of 10.0.0.0/29")
	delete(i.held, "3")
	a, err := i.free()
	require.NoError(t, err)
	require.Equal(t, "10.0.0.3", a.String())
}

func TestAListIsReadAgainWhenSomethingHasChangedMeanwhile(t *testing.T) {
	for _, changes := range []int{0, 1, listTries - 1, listTries} {
		left := changes
		list, err := whole(func() ([]int, error) {
			if left--; left >= 0 {
				return []int{1}, netlink.ErrDumpInterrupted
			}
			return []int{1, 2}, nil
		})
		if changes == listTries {
			require.ErrorIs(t, err, netlink.ErrDumpInterrupted)
			continue
		}
		require.NoError(t, err, changes)
		require.Equal(t, []int{1, 2}, list)
	}
}

func TestConfigurationsAreChecked(t *testing.T) {
	require.NoError(t, Config{}.Validate())
	require.NoError(t, Config{Subnet: netip.MustParsePrefix("172.30.0.0/16"), Name: "0123456789ab"}.Validate())
	for text, want := range map[string]string{"172.30.0.1/16": "172.30.0.1/16", "10.0.0.0/8": "/16 to /29", "10.0.0.0/30": "/16 to /29", "fd00::/64": "IPv4"} {
		require.ErrorContains(t, Config{Subnet: netip.MustParsePrefix(text)}.Validate(), want)
	}
	require.ErrorContains(t, Config{Name: "a b"}.Validate(), `"a b"`)
}

func TestNamesAreLookedUpWhereAContainerCan(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(dir+"/"+name, []byte(text), 0o600))
		return dir + "/" + name
	}
	own, real := write("own", "# mine\nnameserver 127.0.0.53\n"), write("real", "search x\nnameserver 192.0.2.53\n")
	require.Equal(t, real, resolver(own, dir+"/none", real))
	require.Empty(t, resolver(own))
}
