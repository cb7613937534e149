package services

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

var task, otherHost = netip.MustParseAddr("198.18.0.1"), netip.MustParseAddr("192.0.2.9")

// offline returns a server that changes nothing on the host. Its resolver is a closed loopback port.
func offline(t *testing.T, cfg Config) *Server {
	cfg.Logger, cfg.DNS = slog.New(slog.DiscardHandler), "127.0.0.1:0"
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	if cfg.Follow == nil {
		cfg.Follow = func(message.FollowServices) {}
	}
	if cfg.Resolvers == nil {
		cfg.Resolvers = []string{"127.0.0.1:1"}
	}
	cfg.Offered = func(uint16) bool { return true }
	s := newServer(cfg, testSubnet)
	s.apply = func(context.Context, string) error { return nil }
	s.unanswered = func(string) ([]netip.AddrPort, error) { return nil, nil }
	return s
}

func (s *Server) take(t *testing.T, m *message.Services) {
	s.Update(m)
	s.sync(t.Context(), false)
}

// ask returns the response code and the sorted data of the answers.
func (s *Server) ask(client netip.Addr, name string, kind uint16) string {
	reply := s.answer(context.Background(), new(dns.Msg).SetQuestion(name, kind), client, "udp")
	var data []string
	for _, rr := range reply.Answer {
		data = append(data, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(data)
	return strings.Join(append([]string{dns.RcodeToString[reply.Rcode]}, data...), ", ")
}

func TestDNS_ClusterNames(t *testing.T) {
	dir := t.TempDir()
	first := offline(t, Config{Dir: dir})
	first.take(t, fullCopy("db.shop", up("a", "10.0.0.1", 31000), up("b", "10.0.0.2", 31001)))
	first.take(t, changes("idle"))
	vip := func(name string) string { return "NOERROR, " + first.served.Services[name].IP.String() }
	const srv = "NOERROR, 0 1 31000 ip-10-0-0-1.db.shop.meros., 0 1 31001 ip-10-0-0-2.db.shop.meros."
	for _, s := range []*Server{first, offline(t, Config{Dir: dir})} { // the second has restarted without a master
		for _, c := range []struct {
			client netip.Addr
			name   string
			kind   uint16
			want   string
		}{
			{task, "db.shop.meros.", dns.TypeA, vip("db.shop")},
			{task, "DB.Shop.MEROS.", dns.TypeA, vip("db.shop")},
			{task, "db.shop.meros.", dns.TypeAAAA, "NOERROR"},
			{task, "db.shop.meros.", dns.TypeSRV, srv},
			{task, "_sql._tcp.db.shop.meros.", dns.TypeSRV, srv},
			{task, "_sql._udp.db.shop.meros.", dns.TypeSRV, "NOERROR"},
			{task, "ip-10-0-0-2.db.shop.meros.", dns.TypeA, "NOERROR, 10.0.0.2"},
			{task, "ip-10-9-9-9.db.shop.meros.", dns.TypeA, "NXDOMAIN"},
			{task, "idle.meros.", dns.TypeA, vip("idle")},
			{task, "none.meros.", dns.TypeA, "NXDOMAIN"},
			{otherHost, "shop.meros.", dns.TypeA, "NOERROR"},
			{otherHost, "hop.meros.", dns.TypeA, "NXDOMAIN"},
			{otherHost, "_tcp.db.shop.meros.", dns.TypeSRV, "NOERROR"},
			{otherHost, "_tcp.shop.meros.", dns.TypeSRV, "NXDOMAIN"},
			{otherHost, "_sql._tcp.shop.meros.", dns.TypeSRV, "NXDOMAIN"},
			{task, "my_db.meros.", dns.TypeA, "NXDOMAIN"},
			{otherHost, "db.shop.meros.", dns.TypeA, "NOERROR, 10.0.0.1, 10.0.0.2"},
			{otherHost, "db.shop.meros.", dns.TypeSRV, srv},
		} {
			require.Equal(t, c.want, s.ask(c.client, c.name, c.kind), "%+v", c)
		}
	}
}

func TestDNS_PeersIncludeUnavailableInstances(t *testing.T) {
	s := offline(t, Config{})
	starting := up("b", "10.0.0.2", 31001)
	starting.Remove = true
	s.take(t, fullCopy("db", up("a", "10.0.0.1", 31000), starting))
	const both = "NOERROR, 10.0.0.1, 10.0.0.2"
	require.Equal(t, both, s.ask(task, "_peers.db.meros.", dns.TypeA))
	require.Equal(t, both, s.ask(otherHost, "_PEERS.db.meros.", dns.TypeA))
	for _, name := range []string{"_peers.db.meros.", "_sql._tcp._peers.db.meros."} {
		require.Equal(t, "NOERROR, 0 1 31000 ip-10-0-0-1._peers.db.meros., 0 1 31001 ip-10-0-0-2._peers.db.meros.", s.ask(task, name, dns.TypeSRV))
	}
	require.Equal(t, "NOERROR, 10.0.0.2", s.ask(task, "ip-10-0-0-2._peers.db.meros.", dns.TypeA))
	require.Equal(t, "NXDOMAIN", s.ask(task, "_peers.none.meros.", dns.TypeA))
	require.Equal(t, "NOERROR, 10.0.0.1", s.ask(otherHost, "db.meros.", dns.TypeA), "clients get only the available one")

	s.take(t, changes("db", up("b", "10.0.0.2", 31001)))
	require.Equal(t, 2, strings.Count(s.ask(task, "_peers.db.meros.", dns.TypeSRV), "ip-"), "an instance is listed once")
	for _, drop := range []*message.Services{changes("db", down("b")), fullCopy("db", up("a", "10.0.0.1", 31000))} {
		s.take(t, changes("db", starting))
		require.Equal(t, both, s.ask(task, "_peers.db.meros.", dns.TypeA))
		s.take(t, drop)
		require.Equal(t, "NOERROR, 10.0.0.1", s.ask(task, "_peers.db.meros.", dns.TypeA))
	}
}

func TestDNS_ForwardsForTasksOnly(t *testing.T) {
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	require.NoError(t, err)
	started := make(chan struct{})
	resolver := &dns.Server{PacketConn: conn, NotifyStartedFunc: func() { close(started) }, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		reply := new(dns.Msg).SetReply(q)
		reply.Answer = []dns.RR{recordA(q.Question[0].Name, netip.MustParseAddr("192.0.2.80"), 1)}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = resolver.ActivateAndServe() }()
	<-started
	defer resolver.Shutdown()

	s := offline(t, Config{Resolvers: []string{"127.0.0.1:1", conn.LocalAddr().String()}, Bridge: netip.MustParsePrefix("172.30.0.0/16")})
	for _, client := range []netip.Addr{task, netip.MustParseAddr("172.30.0.2"), netip.MustParseAddr("127.0.0.1")} {
		require.Equal(t, "NOERROR, 192.0.2.80", s.ask(client, "notmeros.", dns.TypeA))
	}
	require.Equal(t, "REFUSED", s.ask(otherHost, "example.test.", dns.TypeA))
	require.Equal(t, "SERVFAIL", offline(t, Config{}).ask(task, "example.test.", dns.TypeA))
}

func TestUpstream_ReadsTheHostsSettings(t *testing.T) {
	var u upstream
	u.init(nil, task)
	u.path = filepath.Join(t.TempDir(), "resolv.conf")
	require.NoError(t, os.WriteFile(u.path, []byte("nameserver 198.18.0.1\r\nnameserver 192.0.2.53\r\nsearch a.test b.test\r\n"), 0o600))
	require.Equal(t, []string{"192.0.2.53:53"}, u.settings().servers, "never itself")
	require.Equal(t, "nameserver 198.18.0.1\noptions ndots:1\nsearch a.test b.test\n", string(u.resolvConfFor(task)))
}

func TestUpstream_WithoutANameserver(t *testing.T) {
	for listens, want := range map[string][]string{DefaultDNS: {"127.0.0.1:53"}, "0.0.0.0:53": nil, "127.0.0.1:53": nil} {
		s := newServer(Config{Dir: t.TempDir(), DNS: listens, Logger: slog.New(slog.DiscardHandler)}, testSubnet)
		s.upstream.path = filepath.Join(t.TempDir(), "missing")
		require.Equal(t, want, s.upstream.settings().servers, listens)
	}
}

func TestDNS_FirstUseAsksTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var followed []string
		s := offline(t, Config{Follow: func(m message.FollowServices) { followed = append(followed, m.Follow...) }})
		s.take(t, &message.Services{Reset: true})
		answer := make(chan string)
		go func() { answer <- s.ask(otherHost, "db.meros.", dns.TypeA) }()
		synctest.Wait()
		require.Equal(t, []string{"db"}, followed)
		s.take(t, changes("db", up("a", "10.0.0.1", 1)))
		require.Equal(t, "NOERROR, 10.0.0.1", <-answer)

		require.Equal(t, "SERVFAIL", s.ask(task, "web.meros.", dns.TypeA), "no master answers")
		s.take(t, &message.Services{Updates: []message.ServiceUpdate{{Name: "web", Replace: true}}})
		require.Equal(t, "NXDOMAIN", s.ask(task, "web.meros.", dns.TypeA))
		s.take(t, &message.Services{Updates: []message.ServiceUpdate{{Name: "web", Parent: true}}})
		require.Equal(t, "NOERROR", s.ask(task, "web.meros.", dns.TypeA), "it has a name below it, which this slave does not follow")
		followed = nil
		s.Connected()
		require.Equal(t, []string{"db", "web"}, followed)
	})
}

func TestDNS_Sockets(t *testing.T) {
	loopback := netip.MustParseAddr("127.0.0.1")
	s := offline(t, Config{})
	require.NoError(t, s.listenDNS(t.Context(), loopback))
	defer s.Close()
	var many []message.EndpointChange
	for i := range 100 {
		many = append(many, up(offer.TaskID(fmt.Sprint(i)), fmt.Sprint("10.0.0.", i), 1))
	}
	s.take(t, fullCopy("db", many...))
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	s.serveDNS(ctx, &wg)
	for network, truncated := range map[string]bool{"udp": true, "tcp": false} {
		reply, _, err := (&dns.Client{Net: network, Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion("db.meros.", dns.TypeSRV), s.DNS())
		require.NoError(t, err)
		require.Equal(t, truncated, reply.Truncated)
		require.Equal(t, truncated, len(reply.Answer) < 100)
	}

	second := offline(t, Config{})
	second.cfg.DNS = s.DNS()
	err := second.listenDNS(t.Context(), loopback)
	require.ErrorContains(t, err, "listen for DNS on "+s.DNS())
	require.ErrorContains(t, err, "address already in use")
}

func FuzzParseQuestion(f *testing.F) {
	for _, seed := range []string{"db.shop.meros.", "_sql._tcp.db.meros.", "ip-1-2-3-4.a.meros.", "ip-.meros.", "_._tcp..meros.", `a\.b.meros.`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if q, ok := parseQuestion(name); ok {
			_, valid := dns.IsDomainName(q.service)
			require.True(t, valid, q.service)
		}
	})
}

// Some resolvers cut an answer at the size limit, in the middle of a record.
func TestDNS_ForwardsATruncatedAnswerThatDoesNotParse(t *testing.T) {
	for name, test := range map[string]struct {
		spoil     func(reply *dns.Msg)
		truncated bool
	}{
		"truncated":        {func(reply *dns.Msg) { reply.Truncated = true }, true},
		"only damaged":     {func(*dns.Msg) {}, false},
		"of another query": {func(reply *dns.Msg) { reply.Truncated, reply.Id = true, reply.Id+1 }, false},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
			require.NoError(t, err)
			started := make(chan struct{})
			resolver := &dns.Server{PacketConn: conn, NotifyStartedFunc: func() { close(started) }}
			resolver.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
				reply := new(dns.Msg).SetReply(q)
				reply.Answer = []dns.RR{recordA(q.Question[0].Name, otherHost, 1)}
				test.spoil(reply)
				packed, _ := reply.Pack()
				_, _ = w.Write(packed[:len(packed)-2])
			})
			go func() { _ = resolver.ActivateAndServe() }()
			<-started
			defer resolver.Shutdown()

			s := offline(t, Config{Resolvers: []string{conn.LocalAddr().String()}})
			query := new(dns.Msg).SetQuestion("large.test.", dns.TypeA).SetEdns0(512, false)
			reply := s.answer(t.Context(), query, task, "udp")
			require.Equal(t, test.truncated, reply.Truncated)
			require.Equal(t, test.truncated, reply.Rcode == dns.RcodeSuccess)
			require.Equal(t, query.Id, reply.Id)
			require.Equal(t, query.Question, reply.Question)
			require.Empty(t, reply.Answer)
			require.NotNil(t, reply.IsEdns0())
		})
	}
}

// RFC 6891, section 6.1.3.
func TestDNS_UnknownEDNSVersion(t *testing.T) {
	s := offline(t, Config{})
	s.take(t, fullCopy("db", up("a", "10.0.0.1", 31000)))
	for _, name := range []string{"db.meros.", "example.test."} {
		query := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false)
		query.IsEdns0().SetVersion(1)
		packed, err := s.answer(t.Context(), query, task, "udp").Pack()
		require.NoError(t, err)

		var reply dns.Msg
		require.NoError(t, reply.Unpack(packed))
		require.Equal(t, dns.RcodeBadVers, reply.Rcode, name)
		require.Zero(t, reply.IsEdns0().Version())
		require.Empty(t, reply.Answer)
	}
}
