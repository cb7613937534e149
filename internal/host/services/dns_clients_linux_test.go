package services

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// serveAt makes s answer at a loopback address until the test ends.
func (s *Server) serveAt(t *testing.T, address string) {
	s.cfg.DNS = address
	require.NoError(t, s.listenDNS(t.Context(), netip.MustParseAddrPort(address).Addr()))
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	s.serveDNS(ctx, &wg)
	t.Cleanup(func() {
		stop()
		wg.Wait()
		s.Close()
	})
}

// serveInstances serves db.shop with each instance on a slave of its own.
func serveInstances(t *testing.T, count int) *Server {
	var instances []message.EndpointChange
	for i := range count {
		instances = append(instances, up(offer.TaskID(fmt.Sprint(i)), fmt.Sprintf("127.100.%d.%d", 100+i/100, 100+i%100), 31000))
	}
	s := offline(t, Config{})
	s.take(t, fullCopy("db.shop", instances...))
	s.serveAt(t, "127.0.0.1:0")
	return s
}

func TestDNS_SizeOfUDPAnswers(t *testing.T) {
	s := serveInstances(t, 500)
	for offered, limit := range map[uint16]int{512: 512, 4096: 1232, 5000: 5000, 65000: 8192} {
		conn, err := dns.Dial("udp", s.DNS())
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		require.NoError(t, conn.WriteMsg(new(dns.Msg).SetQuestion("db.shop.meros.", dns.TypeSRV).SetEdns0(offered, false)))
		size, err := conn.Read(make([]byte, dns.MaxMsgSize))
		require.NoError(t, err)
		require.LessOrEqual(t, size, limit)
		require.Greater(t, size, limit-100)

		require.NoError(t, conn.WriteMsg(new(dns.Msg).SetQuestion("_peers.db.shop.meros.", dns.TypeA).SetEdns0(offered, false)))
		size, err = conn.Read(make([]byte, dns.MaxMsgSize))
		require.NoError(t, err)
		require.LessOrEqual(t, size, 1232, "only SRV answers grow")
	}
}

// HAProxy asks for the target of every SRV record, every second.
func TestDNS_TargetsOfLargeServicesCostNoMore(t *testing.T) {
	query := new(dns.Msg).SetQuestion("ip-127-100-100-100.db.shop.meros.", dns.TypeA)
	allocations := func(instances int) float64 {
		s := serveInstances(t, instances)
		return testing.AllocsPerRun(100, func() {
			require.Len(t, s.answer(t.Context(), query, netip.MustParseAddr("127.0.0.1"), "tcp").Answer, 1)
		})
	}

	few := allocations(1)
	require.LessOrEqual(t, allocations(500), few+2)
}

// HAProxy runs with the manual's settings, for each row of the manual's table.
func TestDNS_HAProxyUsesAllInstances(t *testing.T) {
	testenv.Programs(t, "haproxy")
	manual, err := os.ReadFile("../../../docs/services.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindStringSubmatch(string(manual))
	rows := regexp.MustCompile("\\| up to (\\d+) \\| `(.*)` \\| `(\\d+)` \\|").FindAllStringSubmatch(string(manual), -1)
	require.Len(t, rows, 2)

	for _, row := range rows {
		t.Run(row[1], func(t *testing.T) {
			var count int
			_, err := fmt.Sscan(row[1], &count)
			require.NoError(t, err)
			const example = "10.0.0.1:5053"
			nameserver := strings.Replace(row[2], example, serveInstances(t, count).DNS(), 1)
			settings := strings.NewReplacer(example, nameserver, "8192", row[3]).Replace(block[1])
			for _, host := range regexp.MustCompile(`\d+(\.\d+){3}`).FindAllString(settings, -1) {
				require.Equal(t, "127.0.0.1", host, "HAProxy must stay on loopback")
			}

			dir := t.TempDir()
			config, socket, log := filepath.Join(dir, "config"), filepath.Join(dir, "s"), filepath.Join(dir, "log")
			global := "global\n    maxconn 100\n    stats socket " + socket + "\nfrontend f\n    bind " + socket + "2\n    default_backend db\n"
			require.NoError(t, os.WriteFile(config, []byte(global+settings), 0o600))
			haproxy, err := proc.Start(exec.Command("haproxy", "-db", "-f", config), log)
			require.NoError(t, err)
			defer haproxy.Kill()

			testenv.Eventually(t, "HAProxy has every instance", func() bool {
				require.True(t, haproxy.Running(), proc.Tail(log, 10))
				conn, err := net.Dial("unix", socket)
				if err != nil {
					return false
				}
				defer conn.Close()
				_, _ = io.WriteString(conn, "show servers state\n")
				state, _ := io.ReadAll(conn)
				const running = "2"
				return len(regexp.MustCompile(` 127\.100\.\d+\.\d+ `+running+` `).FindAll(state, -1)) == count
			})
		})
	}
}

// inOwnNamespaces reports whether the test has network and mount namespaces of its own. If not, it
// runs the test in a process that has.
func inOwnNamespaces(t *testing.T) bool {
	const variable = "MEROS_TEST_NAMESPACES"
	if os.Getenv(variable) != "" {
		require.NoError(t, netns.LoopbackUp())
		return true
	}

	t.Parallel()
	child := testenv.Child(variable + "=1")
	child.Args = append(child.Args, "-test.v", "-test.timeout=2m", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return false
}

// The C library resolves a name with the host's resolv.conf, and then with the tasks'.
func TestDNS_TasksResolveWhatTheHostResolves(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "getent")
	const knows, denies, silent = "nameserver 127.0.0.1\n", "nameserver 127.0.0.2\n", "nameserver 127.0.0.3\n"
	for name, c := range map[string]struct {
		conf    string
		delay   time.Duration
		tcpOnly bool
	}{
		"Slow":          {conf: knows, delay: 2500 * time.Millisecond},
		"SlowAndPublic": {conf: knows + denies, delay: 2500 * time.Millisecond},
		"SilentAndSlow": {conf: silent + knows + "options attempts:1\n", delay: 3500 * time.Millisecond},
		"Timeout":       {conf: knows + "options timeout:15\n", delay: 10500 * time.Millisecond},
		"TCP":           {conf: knows + "options ndots:2 use-vc\n", tcpOnly: true},
		"NoNameserver":  {conf: "search example.test\n"},
	} {
		t.Run(name, func(t *testing.T) {
			if !inOwnNamespaces(t) {
				return
			}
			serve := func(address string, handler dns.HandlerFunc) {
				tcp, err := net.Listen("tcp4", address)
				require.NoError(t, err)
				go dns.ActivateAndServe(tcp, nil, handler)
				if !c.tcpOnly {
					udp, err := net.ListenPacket("udp4", address)
					require.NoError(t, err)
					go dns.ActivateAndServe(nil, udp, handler)
				}
			}
			serve("127.0.0.1:53", func(w dns.ResponseWriter, q *dns.Msg) {
				time.Sleep(c.delay)
				reply := new(dns.Msg).SetReply(q)
				reply.Answer = []dns.RR{&dns.AAAA{Hdr: header(q.Question[0].Name, dns.TypeAAAA, 1), AAAA: net.ParseIP("2001:db8::80")}}
				_ = w.WriteMsg(reply)
			})
			serve("127.0.0.2:53", func(w dns.ResponseWriter, q *dns.Msg) { _ = w.WriteMsg(new(dns.Msg).SetRcode(q, dns.RcodeNameError)) })
			serve("127.0.0.3:53", func(dns.ResponseWriter, *dns.Msg) {})

			resolve := func(who string, conf []byte) {
				path := filepath.Join(t.TempDir(), "resolv.conf")
				require.NoError(t, os.WriteFile(path, conf, 0o644))
				require.NoError(t, syscall.Mount(path, hostResolvConf, "", syscall.MS_BIND, ""))
				defer syscall.Unmount(hostResolvConf, syscall.MNT_DETACH)
				out, _ := exec.Command("getent", "-s", "dns", "hosts", "private.example.test.").CombinedOutput()
				require.Contains(t, string(out), "2001:db8::80", who)
			}
			resolve("the host", []byte(c.conf))

			s := offline(t, Config{Resolvers: []string{}})
			s.upstream.path = filepath.Join(t.TempDir(), "resolv.conf")
			require.NoError(t, os.WriteFile(s.upstream.path, []byte(c.conf), 0o644))
			s.serveAt(t, "127.0.0.9:53")
			resolve("a task", s.upstream.resolvConfFor(netip.MustParseAddr("127.0.0.9")))
		})
	}
}
