package services

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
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
	silent  map[string]time.Time // when each resolver that gave no answer was last tried
}

func (u *upstream) init(fixed []string, self netip.Addr) {
	u.path, u.fixed, u.self, u.slots = hostResolvConf, fixed, self, make(chan struct{}, maxForwarded)
	u.silent = map[string]time.Time{}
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

// ranked returns the resolvers with the silent ones last, and the silent ones that are due for
// another try. The host's order returns with their first answer: they may know private names.
func (u *upstream) ranked() (servers, retry []string) {
	all := u.resolvers()
	u.mu.Lock()
	defer u.mu.Unlock()
	var last []string
	for _, server := range all {
		tried, silent := u.silent[server]
		if !silent {
			servers = append(servers, server)
			continue
		}
		last = append(last, server)
		if len(all) > 1 && time.Since(tried) > upstreamTimeout {
			u.silent[server], retry = time.Now(), append(retry, server)
		}
	}
	return append(servers, last...), retry
}

// ask queries one resolver, and records whether it is silent. Halfway to the timeout it sends a
// probe, so that one slow name or lost packet does not count.
func (u *upstream) ask(ctx context.Context, query *dns.Msg, network, server string) (*dns.Msg, error) {
	began := time.Now()
	var alive atomic.Bool
	defer time.AfterFunc(upstreamTimeout/2, func() { alive.Store(probe(ctx, server, upstreamTimeout/2)) }).Stop()
	answer, _, err := (&dns.Client{Net: network, Timeout: upstreamTimeout}).ExchangeContext(ctx, query, server)
	cutInRecord := err != nil && answer != nil && answer.Truncated && answer.Id == query.Id
	if cutInRecord {
		answer, err = truncatedReply(query), nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil || alive.Load() {
		delete(u.silent, server)
	} else if time.Since(began) > upstreamTimeout/2 { // a quick failure delays nobody
		u.silent[server] = began
	}
	return answer, err
}

// truncatedReply returns an empty answer that makes the client ask again over TCP.
func truncatedReply(query *dns.Msg) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	reply.Truncated = true
	reply.RecursionAvailable = true
	if query.IsEdns0() != nil {
		reply.SetEdns0(maxUDPBytes, false)
	}
	return reply
}

// probe reports whether a resolver answers a query that needs no other server.
func probe(ctx context.Context, server string, timeout time.Duration) bool {
	_, _, err := (&dns.Client{Timeout: timeout}).ExchangeContext(ctx, new(dns.Msg).SetQuestion("localhost.", dns.TypeA), server)
	return err == nil
}

// ProbeResolvers sends one query to each of the given resolvers, or else of the host's.
func ProbeResolvers(ctx context.Context, fixed []string) (answering, silent []string) {
	var u upstream
	u.init(fixed, netip.Addr{})
	for _, server := range u.resolvers() {
		if !probe(ctx, server, upstreamTimeout) {
			silent = append(silent, server)
		} else {
			answering = append(answering, server)
		}
	}
	return answering, silent
}

// exchange asks the resolvers in turn. It returns nil if none answers.
func (u *upstream) exchange(ctx context.Context, query *dns.Msg, network string) (reply *dns.Msg) {
	select {
	case u.slots <- struct{}{}:
		defer func() { <-u.slots }()
	default:
		return nil
	}
	forward := query.Copy()
	forward.Id = dns.Id() // a task that knew the ID could forge the answer
	servers, retry := u.ranked()
	for _, server := range retry { // in the background, so that no task waits for it
		go u.ask(context.WithoutCancel(ctx), forward.Copy(), network, server)
	}
	for _, server := range servers {
		answer, err := u.ask(ctx, forward, network, server)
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
