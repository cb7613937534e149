package transport

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
)

// This file reaches masters at addresses that are not their own, as through NAT or a forwarded port.

const (
	// detourValid is how long a detour is used before it is checked again: a forwarded port may come to
	// lead to another master.
	detourValid = 10 * time.Second
	maxRoutes   = 64
)

// RoleName returns the name by which to verify a master whose certificate lacks the host that was
// dialled. There is one only under the built-in authority, which certifies a single cluster, so that
// the role identifies its masters as well as a host would.
func RoleName(handshake error, domain string) (name string, ok bool) {
	wrong, ok := errors.AsType[x509.HostnameError](handshake)
	if !ok || domain != ca.Domain || !ca.IsID(wrong.Certificate.Subject.SerialNumber) {
		return "", false
	}
	name = string(MasterDuty) + "." + domain
	return name, wrong.Certificate.VerifyHostname(name) == nil
}

// A route says where a leader was last reached.
type route struct {
	via   string // its advertised address, or a detour
	found time.Time
}

// Network returns the detector's network, with one addition. If the leader has never answered at the
// address that it advertises, a dial of that address also looks for it at the masters' listed addresses.
func (a *AddressDetector) Network() Network { return detourNetwork{a.baseNetwork(), a} }

func (a *AddressDetector) baseNetwork() Network {
	if a.dialer.Network == nil {
		return TCP()
	}
	return a.dialer.Network
}

// Route returns the address at which the leader with an advertised address was last reached.
func (a *AddressDetector) Route(advertised string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return cmp.Or(a.routes[advertised].via, advertised)
}

func (a *AddressDetector) recordRoute(advertised, via string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.routes == nil || len(a.routes) >= maxRoutes {
		a.routes = map[string]route{}
	}
	if via != advertised && via != a.routes[advertised].via {
		a.logger.Info("the leader does not answer at its advertised address; using a listed one", "advertised", advertised, "address", via)
	}
	a.routes[advertised] = route{via, time.Now()}
}

type detourNetwork struct {
	Network
	detector *AddressDetector
}

func (n detourNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	a := n.detector
	a.mu.Lock()
	last, known := a.routes[addr]
	leads := a.leader.Address == addr
	a.mu.Unlock()
	switch {
	case last.via == addr, !known && !leads:
		return n.Network.Dial(ctx, addr)
	case !known:
		return n.findRoute(ctx, addr, askTimeout)
	case time.Since(last.found) < detourValid:
		return n.Network.Dial(ctx, last.via)
	}
	return n.findRoute(ctx, addr, 0)
}

// findRoute dials the leader at its own address and, after a head start or a failure, at the others.
func (n detourNetwork) findRoute(ctx context.Context, leader string, headStart time.Duration) (net.Conn, error) {
	type outcome struct {
		via  string
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	var attempts sync.WaitGroup
	defer attempts.Wait()
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(n.detector.masters()), func(addr string) bool { return addr == leader })
	isListed := len(others) < len(n.detector.masters())
	outcomes := make(chan outcome)
	try := func(via string) {
		o := outcome{via: via, err: errNotLeader}
		if via == leader || n.leadsAt(ctx, leader, via) {
			o.conn, o.err = n.Network.Dial(ctx, via)
		}
		select {
		case outcomes <- o:
		case <-ctx.Done():
			if o.err == nil {
				_ = o.conn.Close()
			}
		}
	}
	tryOthers := sync.OnceFunc(func() {
		for _, via := range others {
			attempts.Go(func() { try(via) })
		}
	})
	attempts.Go(func() { try(leader) })
	late := time.After(headStart)
	var failure error
	for left := 1 + len(others); left > 0; {
		select {
		case <-late:
			tryOthers()
		case <-ctx.Done():
			return nil, explainUnlisted(cmp.Or(failure, context.Cause(ctx)), isListed)
		case o := <-outcomes:
			if o.err == nil {
				n.detector.recordRoute(leader, o.via)
				return o.conn, nil
			}
			if o.via == leader {
				failure = o.err
			}
			left--
			tryOthers()
		}
	}
	return nil, explainUnlisted(failure, isListed)
}

var errNotLeader = errors.New("the leader is not there")

func explainUnlisted(err error, isListed bool) error {
	if isListed {
		return err
	}
	return fmt.Errorf("%w (the leader advertises this address; behind NAT, set its --advertise, or list every master)", err)
}

// leadsAt reports whether the master at an address is the leader that advertises another one.
func (n detourNetwork) leadsAt(ctx context.Context, leader, via string) bool {
	pool := NewPool(n.detector.dialer) // a new connection shows where the address leads now
	defer pool.Close()
	w, err := pool.acquire(ctx, via, 0)
	if err != nil {
		return false
	}
	answer := w.status()
	return answer.reign > 0 && answer.leader.Address == leader
}
