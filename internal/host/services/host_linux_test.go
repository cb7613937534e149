package services

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// testHosts are a slave at 192.0.2.1, a host with instances at .2, and a client at .3.
type testHosts struct {
	*testing.T
	slave, other, client netns.Space
	server               *Server
	log                  bytes.Buffer
}

func newTestHosts(t *testing.T, name string) *testHosts {
	testenv.Root(t)
	testenv.Programs(t, "nft", "ip")
	t.Parallel()
	n, err := netns.New(fmt.Sprintf("services%d%s-", os.Getpid(), name), "192.0.2.254", map[string]string{"slave": "192.0.2.1", "other": "192.0.2.2", "client": "192.0.2.3"})
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	require.NoError(t, err)
	return &testHosts{T: t, slave: n.Node("slave"), other: n.Node("other"), client: n.Node("client")}
}

func (h *testHosts) in(s netns.Space, f func() error) { h.Helper(); require.NoError(h, s.Do(f)) }

// open starts a server whose rules the test applies with take, on a thread in the slave's namespace.
func (h *testHosts) open(cfg Config) {
	cfg.Logger, cfg.Follow, cfg.Resolvers = slog.New(slog.NewTextHandler(&h.log, nil)), func(message.FollowServices) {}, []string{"127.0.0.1:1"}
	h.in(h.slave, func() (err error) {
		if h.server, err = Open(h.Context(), cfg); err == nil {
			h.Cleanup(h.server.Close)
			h.server.sync(h.Context(), true)
		}
		return err
	})
}

func (h *testHosts) take(m *message.Services) {
	h.server.Update(m)
	h.in(h.slave, func() error { h.server.sync(h.Context(), true); return nil })
	require.NotContains(h, h.log.String(), "failed")
}

// listen answers each line or datagram with a name.
func (h *testHosts) listen(s netns.Space, port int, name string) {
	var ln net.Listener
	var udp net.PacketConn
	h.in(s, func() (err error) {
		if ln, err = net.Listen("tcp4", fmt.Sprint(":", port)); err == nil {
			udp, err = net.ListenPacket("udp4", fmt.Sprint(":", port))
		}
		return err
	})
	h.Cleanup(func() { _, _ = ln.Close(), udp.Close() })
	go func() {
		for b := make([]byte, 9); ; {
			_, from, err := udp.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = udp.WriteTo([]byte(name+"\n"), from)
		}
	}()
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					fmt.Fprintln(conn, name)
				}
			}()
		}
	}()
}

func (h *testHosts) dial(from netns.Space, network, address string) (conn net.Conn, err error) {
	err = from.Do(func() error { conn, err = net.DialTimeout(network, address, 20*time.Second); return err })
	if err == nil {
		h.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

func (h *testHosts) nameOn(conn net.Conn) string {
	h.Helper()
	require.NoError(h, conn.SetDeadline(time.Now().Add(20*time.Second)))
	fmt.Fprintln(conn)
	line, err := bufio.NewReader(conn).ReadString('\n')
	require.NoError(h, err)
	return strings.TrimSpace(line)
}

// reached returns who answers 40 connections.
func (h *testHosts) reached(from netns.Space, address string) map[string]bool {
	h.Helper()
	names := map[string]bool{}
	for range 40 {
		conn, err := h.dial(from, "tcp4", address)
		require.NoError(h, err)
		names[h.nameOn(conn)] = true
	}
	return names
}

func (h *testHosts) refused(from netns.Space, address string) {
	h.Helper()
	_, err := h.dial(from, "tcp4", address)
	require.ErrorIs(h, err, syscall.ECONNREFUSED)
}

func TestKernel_Balances(t *testing.T) {
	h := newTestHosts(t, "a")
	cfg := Config{Name: "test", Dir: t.TempDir()}
	h.open(cfg)
	h.listen(h.slave, 31000, "here")
	h.listen(h.other, 31001, "there")
	h.take(fullCopy("db", up("a", "192.0.2.1", 31000), up("b", "192.0.2.2", 31001)))
	vip := h.server.served.Services["db"].IP.String()
	both := map[string]bool{"here": true, "there": true}
	require.Equal(t, both, h.reached(h.slave, vip+":5432"))
	require.Equal(t, both, h.reached(h.client, "192.0.2.1:10000"))
	require.Equal(t, both, h.reached(h.slave, "192.0.2.1:10000"))
	h.refused(h.slave, vip+":31000")

	h.take(changes("db", down("a")))
	open, err := h.dial(h.slave, "tcp4", vip+":5432")
	require.NoError(t, err)
	h.server.Close()
	require.Equal(t, map[string]bool{"there": true}, h.reached(h.client, "192.0.2.1:10000"), "while the slave is down")
	h.open(cfg)
	require.Equal(t, map[string]bool{"there": true}, h.reached(h.slave, vip+":5432"), "after a restart, without a master")

	h.take(changes("db", down("b")))
	h.refused(h.slave, vip+":5432")
	h.refused(h.client, "192.0.2.1:10000")
	require.Equal(t, "there", h.nameOn(open), "an open connection survives the restart and the instance's leaving")

	h.in(h.slave, func() error { return nft(t.Context(), "flush ruleset") })
	h.take(changes("db", up("a", "192.0.2.1", 31000)))
	require.Equal(t, map[string]bool{"here": true}, h.reached(h.slave, vip+":5432"), "the table is restored")

	h.in(h.slave, func() error {
		require.NoError(t, Remove(t.Context(), "test"))
		left, err := exec.Command("sh", "-c", "nft list tables; ip -o link | grep ms- || true").Output()
		require.Empty(t, string(left))
		return err
	})
}

func TestKernel_MovesUDPFlows(t *testing.T) {
	h := newTestHosts(t, "b")
	h.open(Config{Name: "test", Dir: t.TempDir()})
	instance := func(task offer.TaskID, number uint16) message.EndpointChange {
		h.listen(h.other, int(number), string(task))
		ch := up(task, "192.0.2.2", number)
		ch.Endpoint.Ports[0].UDP = true
		return ch
	}
	h.take(fullCopy("log", instance("old", 31000)))
	flow, err := h.dial(h.slave, "udp4", h.server.served.Services["log"].IP.String()+":5432")
	require.NoError(t, err)
	require.Equal(t, "old", h.nameOn(flow))
	h.take(changes("log", instance("new", 31001), down("old")))
	require.Equal(t, "new", h.nameOn(flow))
}

func TestKernel_NarrowPorts(t *testing.T) {
	h := newTestHosts(t, "n")
	const private, public = "192.0.2.1:10000", "192.0.2.11:10000"
	h.in(h.slave, exec.Command("ip", "address", "add", "192.0.2.11/32", "dev", "lo").Run)
	// Redirects would use up the slave's ICMP messages, which refuse datagrams.
	h.in(h.slave, func() error { return os.WriteFile("/proc/sys/net/ipv4/icmp_ratemask", []byte("0"), 0) })
	cfg := Config{Name: "test", Dir: t.TempDir(), Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}}
	h.open(cfg)
	h.listen(h.other, 31000, "instance")
	instance := up("a", "192.0.2.2", 31000)
	instance.Endpoint.Ports = append(instance.Endpoint.Ports, offer.EndpointPort{UDP: true, Number: 31000, VirtualPort: 5432, ServicePort: 10000})
	mark := func(narrow bool) {
		h.take(&message.Services{Ports: []message.ServicePort{{Port: 10000, Name: "db", Narrow: narrow}, {Port: 10000, UDP: true, Name: "db", Narrow: narrow}}})
	}
	answers := func(from netns.Space, address string) {
		t.Helper()
		for _, network := range []string{"tcp4", "udp4"} {
			conn, err := h.dial(from, network, address)
			require.NoError(t, err)
			require.Equal(t, "instance", h.nameOn(conn))
		}
	}
	h.take(fullCopy("db", instance))
	mark(false)
	answers(h.client, public)

	mark(true)
	h.refused(h.client, public)
	flow, err := h.dial(h.client, "udp4", public)
	require.NoError(t, err)
	require.NoError(t, flow.SetDeadline(time.Now().Add(20*time.Second)))
	fmt.Fprintln(flow)
	_, err = flow.Read(make([]byte, 9))
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	answers(h.client, private)
	answers(h.slave, public)
	_, err = h.dial(h.slave, "tcp4", "127.0.0.1:10000")
	require.NoError(t, err, "the relay listens")

	h.server.Close()
	h.open(cfg)
	h.refused(h.client, public) // after a restart, without a master
	mark(false)
	answers(h.client, public)

	mark(true)
	rename := func(from, to string) {
		script := fmt.Sprintf("ip link set %s down; ip link set %[1]s name %s up", from, to)
		h.in(h.slave, exec.Command("sh", "-ec", script).Run)
	}
	rename("eth0", "mb-test") // which makes the client a task on the bridge
	answers(h.client, public)
	rename("mb-test", "eth0")
	h.refused(h.client, public)

	h.server.Close()
	cfg.Addresses = nil
	h.open(cfg)
	answers(h.client, public)
}

func TestKernel_LeavesTakenPortsAlone(t *testing.T) {
	h := newTestHosts(t, "c")
	h.listen(h.slave, 10000, "host")
	h.listen(h.other, 31000, "instance")
	h.open(Config{Name: "test", Dir: t.TempDir()})
	h.take(fullCopy("db", up("a", "192.0.2.2", 31000)))
	require.Equal(t, map[string]bool{"host": true}, h.reached(h.client, "192.0.2.1:10000"))
	require.Contains(t, h.log.String(), "service port 10000/tcp of db is taken")
}

func TestKernel_SlavesOfOneHostGetDistinctSubnets(t *testing.T) {
	h := newTestHosts(t, "d")
	taken := defaultSubnets("second")[0]
	h.open(Config{Name: "first", Dir: t.TempDir(), DNS: "127.0.0.1:0", Subnet: taken})
	h.open(Config{Name: "second", Dir: t.TempDir(), DNS: "127.0.0.1:0", LoopbackOnly: true})
	require.NotEqual(t, taken, h.server.layout.subnet)
	h.take(fullCopy("db", up("a", "192.0.2.2", 31000)))
	h.refused(h.client, "192.0.2.1:10000")
	err := h.slave.Do(func() error {
		_, err := Open(context.Background(), Config{Name: "third", Dir: t.TempDir(), Subnet: netip.MustParsePrefix("192.0.2.0/24")})
		return err
	})
	require.ErrorContains(t, err, "subnet 192.0.2.0/24: this host has 192.0.2.1/24 in it already")
}
