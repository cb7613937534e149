package services

import (
	"net"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/firewall"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestKernel_FirewallAndFlush(t *testing.T) {
	testenv.Programs(t, "iptables")
	h := newTestHosts(t, "fw")
	h.open(Config{Name: "test", Dir: t.TempDir()})
	h.listen(h.other, 31001, "there")
	h.take(fullCopy("db", up("b", "192.0.2.2", 31001)))
	require.True(t, h.server.ForwardsPorts())
	sh := func(script string) { h.in(h.slave, exec.Command("sh", "-ec", script).Run) }
	fix := func() (command string) {
		h.in(h.slave, func() error { command = firewall.AllowDNAT(firewall.Dropping(t.Context())); return nil })
		return command
	}
	const address = "192.0.2.1:10000"
	for _, rules := range []string{"iptables -P FORWARD DROP",
		// As ufw does with the policy REJECT. It comes before the rule that has just been appended.
		"iptables -N last; iptables -A last -j REJECT; iptables -I FORWARD -j last",
		"iptables -P FORWARD ACCEPT; iptables -D FORWARD 1",
		"nft 'table inet host { chain through { type filter hook forward priority 0; drop; }; }'"} {
		sh(rules)
		require.Error(t, h.client.Do(func() error { _, err := net.DialTimeout("tcp4", address, 200*time.Millisecond); return err }))
		sh(fix())
		require.Empty(t, fix())
		require.True(t, h.reached(h.client, address)["there"])
	}
	sh("nft flush ruleset")
	h.in(h.slave, func() error { h.server.sync(t.Context(), true); return nil })
	require.True(t, h.reached(h.client, address)["there"], "the next check restores the rules")
}

func TestUpstream_PrefersTheResolverThatAnswers(t *testing.T) {
	testenv.Integration(t) // it must keep ahead of a short real timeout
	t.Parallel()
	var awake atomic.Bool
	var servers []string
	for i := range 2 {
		conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
		require.NoError(t, err)
		defer conn.Close()
		servers = append(servers, conn.LocalAddr().String())
		go dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
			if reply := new(dns.Msg).SetReply(q); i == 1 || awake.Load() && q.Question[0].Name != "slow.test." {
				reply.Authoritative = i == 0
				_ = w.WriteMsg(reply)
			}
		}))
	}
	var u upstream
	u.init(servers, task)
	fromFirst := func() bool {
		reply := u.exchange(t.Context(), new(dns.Msg).SetQuestion("example.test.", dns.TypeA), "udp")
		return reply != nil && reply.Authoritative
	}
	require.False(t, fromFirst())
	testenv.Eventually(t, "the first counts as silent", func() bool {
		u.mu.Lock()
		defer u.mu.Unlock()
		return len(u.silent) == 1
	})
	awake.Store(true)
	require.False(t, fromFirst(), "the second is asked first now")
	testenv.Eventually(t, "the host's order returns", fromFirst)
	require.NotNil(t, u.exchange(t.Context(), new(dns.Msg).SetQuestion("slow.test.", dns.TypeA), "udp"))
	require.True(t, fromFirst(), "one slow name changes nothing")
}
