package transport

import (
	"context"
	"crypto/tls"
	"net/netip"
	"sync"
)

// A Limit bounds how many of something there are at once, in all and for one address, so that a stranger leaves room for others. It is safe for
// concurrent use.
type Limit struct {
	all  chan struct{}
	each int

	mu sync.Mutex
	by map[string]*share
}

// A share is what the callers from one address have.
type share struct {
	held  chan struct{}
	users int // who have or wait
}

// NewLimit makes a Limit of all in all, and each for one address.
func NewLimit(all, each int) *Limit {
	return &Limit{all: make(chan struct{}, all), each: each, by: map[string]*share{}}
}

// Enter waits until there is room for one more from address, host:port, and reports whether there was before ctx ended. If so, leave gives the
// room back; it must be called once.
func (l *Limit) Enter(ctx context.Context, address string) (leave func(), ok bool) {
	who := origin(address)
	l.mu.Lock()
	s := l.by[who]
	if s == nil {
		s = &share{held: make(chan struct{}, l.each)}
		l.by[who] = s
	}
	s.users++
	l.mu.Unlock()
	forget := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if s.users--; s.users == 0 {
			delete(l.by, who)
		}
	}
	if !fill(ctx, s.held) {
		forget()
		return nil, false
	}
	if !fill(ctx, l.all) {
		<-s.held
		forget()
		return nil, false
	}
	return func() { <-l.all; <-s.held; forget() }, true
}

// fill takes a place if there is one, even when ctx has ended, and else waits for one.
func fill(ctx context.Context, places chan struct{}) bool {
	select {
	case places <- struct{}{}:
		return true
	default:
	}
	select {
	case places <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// origin is what counts as one address: a host, or with IPv6 a network of 64 bits, of which one host may use all addresses.
func origin(address string) string {
	host := hostOf(address)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Unmap().Is6() {
		network, _ := ip.WithZone("").Prefix(64)
		return network.String()
	}
	return host
}

// Known reports whether the other side has shown a certificate that was verified.
func Known(state *tls.ConnectionState) bool { return state != nil && len(state.VerifiedChains) > 0 }
