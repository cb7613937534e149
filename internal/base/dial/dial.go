// Package dial opens the TCP connections of Meros. Unlike net.Dialer, it keeps the look-up of a name
// out of the timeout, and uses the last answer while the name server is slow.
package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
)

const (
	// Timeout is how long one round trip of a connection's setup may take by default.
	Timeout = 5 * time.Second

	// nextAddress is the head start of each address over the next, as in Happy Eyeballs (RFC 8305).
	nextAddress = 300 * time.Millisecond
	// nextRound is the pause between further attempts. They do not back off as TCP does, so a link that
	// returns is used within a second.
	nextRound = time.Second
)

// Substitute, if set, opens every connection in place of the system. Only a test sets it, before it
// starts a node: virtual time stands still while a goroutine waits for a real socket.
var Substitute func(ctx context.Context, address string) (net.Conn, error)

// A Dialer opens TCP connections. Its zero value is ready.
type Dialer struct {
	// KeepAlive and Control are as in net.Dialer. Control sees each resolved address.
	KeepAlive net.KeepAliveConfig
	Control   func(ctx context.Context, network, address string, c syscall.RawConn) error
}

// Context is Dialer.DialContext of the zero Dialer.
func Context(ctx context.Context, network, address string) (net.Conn, error) {
	return Dialer{}.DialContext(ctx, network, address)
}

// DialContext connects to HOST:PORT within Timeout, which begins when the host's addresses are known.
// It pauses the silence limits of ctx during the look-up, and reports a connection as progress.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if Substitute != nil {
		return Substitute(ctx, address)
	}
	inner := net.Dialer{KeepAliveConfig: d.KeepAlive, ControlContext: d.Control}
	return dialWith(ctx, system, address, func(ctx context.Context, address string) (net.Conn, error) {
		return inner.DialContext(ctx, network, address)
	})
}

type connectFunc func(ctx context.Context, address string) (net.Conn, error)

func dialWith(ctx context.Context, known *names, address string, connect connectFunc) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, dialError(err)
	}
	hosts := []string{host}
	var pending *lookup
	if _, err := netip.ParseAddr(host); err != nil && host != "" {
		if hosts, pending, err = known.addressesOf(ctx, host); err != nil {
			return nil, dialError(err)
		}
	}
	return runRace(ctx, interleave(hosts), pending, func(ctx context.Context, host string) (net.Conn, error) {
		return connect(ctx, net.JoinHostPort(host, port))
	})
}

// First connects to one of the addresses, each an IP:PORT, within Timeout. It tries them in order, and
// a silent one delays the next only briefly.
func First(ctx context.Context, network string, addresses []string) (net.Conn, error) {
	return runRace(ctx, addresses, nil, func(ctx context.Context, address string) (net.Conn, error) {
		if Substitute != nil {
			return Substitute(ctx, address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	})
}

func runRace(ctx context.Context, hosts []string, pending *lookup, connect connectFunc) (net.Conn, error) {
	ctx, cancel := silence.Limit(ctx, Timeout)
	r := &race{connect: connect, outcomes: make(chan outcome)}
	defer r.attempts.Wait()
	defer cancel()
	return r.run(ctx, hosts, pending)
}

func dialError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

// interleave alternates between IPv4 and IPv6, so that a broken family costs one head start.
func interleave(hosts []string) (mixed []string) {
	var first, second []string
	for _, host := range hosts {
		if isIPv6(host) == isIPv6(hosts[0]) {
			first = append(first, host)
		} else {
			second = append(second, host)
		}
	}
	for i := range max(len(first), len(second)) {
		if i < len(first) {
			mixed = append(mixed, first[i])
		}
		if i < len(second) {
			mixed = append(mixed, second[i])
		}
	}
	return mixed
}

func isIPv6(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return ip.Is6()
}

// A race makes overlapping attempts to connect. The first that succeeds wins.
type race struct {
	connect  connectFunc // takes one of the hosts
	outcomes chan outcome
	attempts sync.WaitGroup
}

type outcome struct {
	host string
	conn net.Conn
	err  error
}

// run tries the hosts in turn until one answers, all have failed or ctx ends. The answer of a pending
// look-up replaces them.
func (r *race) run(ctx context.Context, hosts []string, pending *lookup) (net.Conn, error) {
	var answered <-chan struct{}
	if pending != nil {
		answered = pending.done
	}
	untried := hosts
	var failure error
	next := time.NewTimer(0)
	defer next.Stop()
	for turn := 0; len(hosts) > 0; {
		select {
		case <-next.C:
			host := hosts[turn%len(hosts)]
			turn++
			if len(untried) > 0 {
				host, untried = untried[0], untried[1:]
			}
			r.attempts.Go(func() { r.attempt(ctx, host) })
			if len(untried) > 0 {
				next.Reset(nextAddress)
			} else {
				next.Reset(nextRound)
			}
		case o := <-r.outcomes:
			if o.err == nil {
				silence.Progress(ctx)
				return o.conn, nil
			}
			if ctx.Err() != nil {
				return nil, dialError(context.Cause(ctx))
			}
			failure = cmp.Or(failure, o.err)
			hosts = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return host == o.host })
			if len(untried) > 0 {
				next.Reset(0)
			}
		case <-answered:
			answered = nil
			if pending.err == nil && !slices.Equal(interleave(pending.addresses), hosts) {
				hosts = interleave(pending.addresses)
				untried = hosts
				next.Reset(0)
			}
		case <-ctx.Done():
			return nil, dialError(context.Cause(ctx))
		}
	}
	return nil, cmp.Or(failure, dialError(&net.AddrError{Err: "the host has no address"}))
}

func (r *race) attempt(ctx context.Context, host string) {
	conn, err := r.connect(ctx, host)
	select {
	case r.outcomes <- outcome{host, conn, err}:
	case <-ctx.Done():
		if err == nil {
			_ = conn.Close()
		}
	}
}
