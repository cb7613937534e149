package services

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	hostResolvConf  = "/etc/resolv.conf"
	rereadEvery     = 5 * time.Second
	upstreamTimeout = 2 * time.Second // for each resolver
	maxForwarded    = 1024            // queries at once; this also ends a forwarding loop
)

// upstream forwards queries for names outside the cluster.
type upstream struct {
	path  string // of the host's resolv.conf
	fixed []string
	self  netip.Addr
	slots chan struct{}

	mu      sync.Mutex
	read    time.Time
	servers []string
}

func (u *upstream) init(fixed []string, self netip.Addr) {
	u.path, u.fixed, u.self, u.slots = hostResolvConf, fixed, self, make(chan struct{}, maxForwarded)
}

// hostConfig returns the host's resolver settings, which are empty if it has none.
func (u *upstream) hostConfig() *dns.ClientConfig {
	if cfg, err := dns.ClientConfigFromFile(u.path); err == nil {
		return cfg
	}
	return &dns.ClientConfig{Ndots: 1}
}

// resolvers returns the configured resolvers, or the host's, which DHCP may change at any time.
func (u *upstream) resolvers() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.read) < rereadEvery {
		return u.servers
	}
	names := u.fixed
	if len(names) == 0 {
		names = u.hostConfig().Servers
	}
	u.read, u.servers = time.Now(), nil
	for _, name := range names {
		if a, ok := resolverAddress(name); ok && a.Addr() != u.self {
			u.servers = append(u.servers, a.String())
		}
	}
	return u.servers
}

// exchange asks the resolvers in turn. It returns nil if none answers.
func (u *upstream) exchange(ctx context.Context, query *dns.Msg, network string) (reply *dns.Msg) {
	select {
	case u.slots <- struct{}{}:
		defer func() { <-u.slots }()
	default:
		return nil
	}
	client := dns.Client{Net: network, Timeout: upstreamTimeout}
	forward := query.Copy()
	forward.Id = dns.Id() // a task that knew the ID could forge the answer
	for _, server := range u.resolvers() {
		answer, _, err := client.ExchangeContext(ctx, forward, server)
		if err != nil {
			continue
		}
		reply = answer
		reply.Id = query.Id
		if reply.Rcode != dns.RcodeServerFailure && reply.Rcode != dns.RcodeRefused {
			break
		}
	}
	return reply
}

// resolvConfFor returns the tasks' resolv.conf, with the host's search domains. It names no second
// resolver, because musl asks all at once and would take its answer that a cluster name is unknown.
func (u *upstream) resolvConfFor(resolver netip.Addr) []byte {
	host := u.hostConfig()
	text := fmt.Appendf(nil, "nameserver %s\noptions ndots:%d\n", resolver, host.Ndots)
	if len(host.Search) > 0 {
		text = fmt.Appendf(text, "search %s\n", strings.Join(host.Search, " "))
	}
	return text
}
