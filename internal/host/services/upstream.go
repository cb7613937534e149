package services

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

const (
	hostResolvConf = "/etc/resolv.conf"
	rereadEvery    = 5 * time.Second
	failoverAfter  = 2 * time.Second  // without an answer, the next resolver is asked too
	defaultTimeout = 5 * time.Second  // the C library's, for each resolver
	maxTimeout     = 30 * time.Second // likewise
	maxForwarded   = 1024             // queries at once; this also ends a forwarding loop
)

// upstream forwards queries for names outside the cluster.
type upstream struct {
	path    string // of the host's resolv.conf
	fixed   []string
	self    netip.Addr
	listens netip.AddrPort // the server's configured address
	slots   chan struct{}

	mu      sync.Mutex
	read    time.Time
	current resolverSettings
	silent  map[string]time.Time // when each resolver that gave no answer was last tried
}

func (u *upstream) init(fixed []string, self netip.Addr) {
	u.path, u.fixed, u.self, u.slots = hostResolvConf, fixed, self, make(chan struct{}, maxForwarded)
	u.silent = map[string]time.Time{}
}

// resolverSettings say which resolvers to ask, and how.
type resolverSettings struct {
	servers []string
	timeout time.Duration // for each of them
	tcpOnly bool
}

// useVC matches the option with which the C library asks only over TCP.
var useVC = regexp.MustCompile(`(?m)^options\b.*\suse-vc(\s|$)`)

// hostConfig returns the host's resolv.conf, or the C library's defaults if it has none.
func (u *upstream) hostConfig() (cfg *dns.ClientConfig, tcpOnly bool) {
	text, _ := os.ReadFile(u.path)
	cfg, err := dns.ClientConfigFromReader(bytes.NewReader(text))
	if err != nil {
		cfg = &dns.ClientConfig{Ndots: 1}
	}
	if len(cfg.Servers) == 0 {
		cfg.Servers = []string{"127.0.0.1"}
	}
	return cfg, useVC.Match(text)
}

// settings returns the configured resolvers, or the host's, which DHCP may change at any time.
func (u *upstream) settings() resolverSettings {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.read) < rereadEvery {
		return u.current
	}

	names := u.fixed
	next := resolverSettings{timeout: defaultTimeout}
	if len(names) == 0 {
		host, tcpOnly := u.hostConfig()
		names = host.Servers
		next.tcpOnly = tcpOnly
		next.timeout = min(max(time.Duration(host.Timeout)*time.Second, defaultTimeout), maxTimeout)
	}
	for _, name := range names {
		if a, ok := resolverAddress(name); ok && !u.isSelf(a) {
			next.servers = append(next.servers, a.String())
		}
	}
	u.read, u.current = time.Now(), next
	return next
}

// isSelf reports whether a query to a resolver would come back to this server.
func (u *upstream) isSelf(resolver netip.AddrPort) bool {
	coversLoopback := u.listens.Addr().IsUnspecified() && u.listens.Port() == resolver.Port()
	onLoopback := resolver.Addr().Is4() && resolver.Addr().IsLoopback()
	return resolver.Addr() == u.self || resolver == u.listens || coversLoopback && onLoopback
}

// ranked returns the resolvers with the silent ones last, and the silent ones that are due for
// another try. The host's order returns with their first answer: they may know private names.
func (u *upstream) ranked() (servers, retry []string) {
	all := u.settings().servers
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
		if len(all) > 1 && time.Since(tried) > failoverAfter {
			u.silent[server], retry = time.Now(), append(retry, server)
		}
	}
	return append(servers, last...), retry
}

// ask queries one resolver, and records whether it is silent. If the answer is late it sends a
// probe, so that one slow name or lost packet does not count.
func (u *upstream) ask(ctx context.Context, query *dns.Msg, network, server string) (*dns.Msg, error) {
	settings := u.settings()
	if settings.tcpOnly {
		network = "tcp"
	}

	const late = failoverAfter / 2
	began := time.Now()
	var alive atomic.Bool
	defer time.AfterFunc(late, func() { alive.Store(settings.probe(ctx, server)) }).Stop()
	answer, _, err := (&dns.Client{Net: network, Timeout: settings.timeout}).ExchangeContext(ctx, query, server)
	cutInRecord := err != nil && answer != nil && answer.Truncated && answer.Id == query.Id
	if cutInRecord {
		answer, err = truncatedReply(query), nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil || alive.Load() {
		delete(u.silent, server)
	} else if time.Since(began) > late { // a quick failure delays nobody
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
func (s resolverSettings) probe(ctx context.Context, server string) bool {
	client := dns.Client{Timeout: s.timeout}
	if s.tcpOnly {
		client.Net = "tcp"
	}
	_, _, err := client.ExchangeContext(ctx, new(dns.Msg).SetQuestion("localhost.", dns.TypeA), server)
	return err == nil
}

// ProbeResolvers sends one query to each of the given resolvers, or else of the host's.
func ProbeResolvers(ctx context.Context, fixed []string) (answering, silent []string) {
	var u upstream
	u.init(fixed, netip.Addr{})
	settings := u.settings()
	for _, server := range settings.servers {
		if !settings.probe(ctx, server) {
			silent = append(silent, server)
		} else {
			answering = append(answering, server)
		}
	}
	return answering, silent
}

// exchange asks the resolvers in turn. It returns nil if none answers.
func (u *upstream) exchange(ctx context.Context, query *dns.Msg, network string) *dns.Msg {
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

	reply := u.askInTurn(ctx, forward, network, servers)
	if reply != nil {
		reply.Id = query.Id
	}
	return reply
}

// askInTurn asks the next resolver when one fails or is slow, and goes on listening to the slow one.
// NXDOMAIN counts only once the resolvers before have had their time: they may know private names.
func (u *upstream) askInTurn(ctx context.Context, query *dns.Msg, network string, servers []string) *dns.Msg {
	type result struct {
		rank   int
		answer *dns.Msg // nil after an error
	}
	results := make(chan result, len(servers))
	var waiting []bool // for each resolver that was asked
	var failure, denial result
	for {
		var slow <-chan time.Time
		if rank := len(waiting); rank < len(servers) && denial.answer == nil {
			waiting = append(waiting, true)
			slow = time.After(failoverAfter)
			own := query.Copy()
			go func() {
				answer, err := u.ask(ctx, own, network, servers[rank])
				if err != nil {
					answer = nil
				}
				results <- result{rank, answer}
			}()
		}
		if denial.answer != nil && !slices.Contains(waiting[:denial.rank], true) {
			return denial.answer
		}
		if !slices.Contains(waiting, true) {
			return failure.answer
		}

		select {
		case <-slow:
		case r := <-results:
			waiting[r.rank] = false
			switch {
			case r.answer == nil:
			case r.answer.Rcode == dns.RcodeServerFailure || r.answer.Rcode == dns.RcodeRefused:
				failure = r
			case r.answer.Rcode != dns.RcodeNameError:
				return r.answer
			case denial.answer == nil || r.rank < denial.rank:
				denial = r
			}
		}
	}
}

// resolvConfFor returns the tasks' resolv.conf, with the host's search domains. It names no second
// resolver, because musl asks all at once and would take its answer that a cluster name is unknown.
func (u *upstream) resolvConfFor(resolver netip.Addr) []byte {
	host, _ := u.hostConfig()
	text := fmt.Appendf(nil, "nameserver %s\noptions ndots:%d\n", resolver, host.Ndots)
	settings := u.settings()
	untilLastIsAsked := time.Duration(len(settings.servers)-1) * failoverAfter
	if timeout := untilLastIsAsked + settings.timeout; timeout > defaultTimeout {
		text = fmt.Appendf(text, "options timeout:%d\n", timeout/time.Second)
	}
	if len(host.Search) > 0 {
		text = fmt.Appendf(text, "search %s\n", strings.Join(host.Search, " "))
	}
	return text
}
