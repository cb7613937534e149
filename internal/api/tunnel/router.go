package tunnel

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

const (
	// headStart is how long the direct way is tried alone. It spares the leader, and outlives it.
	headStart     = time.Second
	chooseTimeout = 18 * time.Second
	// routeMemory is how long an unused route is remembered.
	routeMemory = time.Minute
	// Idle tunnels count against the limits, so they are closed soon.
	idleTimeout  = 5 * time.Second
	idlePerSlave = 4

	slaveParameter = "slave_id"
)

// ErrNotNeeded is the cause with which a caller cancels a long poll. That says nothing against the
// way to the slave, so the Router does not search for one again.
var ErrNotNeeded = errors.New("the answer is no longer needed")

var (
	errOtherSlave   = errors.New("another slave answers at this address")
	errUnidentified = errors.New("the server does not say which slave it is")
)

// HealthStatus returns a slave's answer to GET /health. An address alone does not identify a slave:
// machines behind different NATs share theirs, and many advertise the default on loopback.
func HealthStatus(r *http.Request, own offer.SlaveID) int {
	switch offer.SlaveID(r.URL.Query().Get(slaveParameter)) {
	case "":
		return http.StatusOK
	case own:
		return http.StatusNoContent
	}
	return http.StatusMisdirectedRequest
}

// A Router sends requests to slaves: directly where that works, and otherwise through tunnels. It
// is safe for concurrent use.
type Router struct {
	// Direct dials slaves at their addresses.
	Direct http.RoundTripper
	// Open opens a tunnel through the leader.
	Open func(context.Context, offer.SlaveID) (net.Conn, error)
	// TLS is for the session inside a tunnel; nil means plain text.
	TLS *tls.Config
	// Domain, if set, is that in which the certificate inside a tunnel must be a slave's. Otherwise
	// it must be for the slave's address.
	Domain string
	// HeaderTimeout is as in httpclient.Options, for tunnels.
	HeaderTimeout time.Duration

	mu     sync.Mutex
	routes map[target]*route
	pruned time.Time
}

// A target is one slave. It is the RoundTripper of Router.Client.
type target struct {
	router  *Router
	id      offer.SlaveID
	address string
}

type route struct {
	tunnels  *http.Transport
	choosing chan struct{} // full while one request chooses for all

	// Router.mu guards these fields.
	chosen http.RoundTripper // nil before the first request, and after a failure
	used   time.Time
}

// Client returns a client for URLs at a slave's address. Without an ID it only dials.
func (r *Router) Client(id offer.SlaveID, address string) *http.Client {
	return httpclient.New(httpclient.Options{Wrap: func(http.RoundTripper) http.RoundTripper { return target{r, id, address} }})
}

// CloseIdleConnections closes the tunnels that are not in use.
func (r *Router) CloseIdleConnections() {
	r.mu.Lock()
	routes := maps.Clone(r.routes)
	r.mu.Unlock()
	for _, rt := range routes {
		rt.tunnels.CloseIdleConnections()
	}
}

func (t target) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.id == "" || req.URL.Host != t.address { // a slave redirects some requests to the leader
		return t.router.Direct.RoundTrip(req)
	}
	rt := t.findRoute()
	way, err := t.chooseOnce(req.Context(), rt)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	resp, err := way.RoundTrip(req)
	if err != nil && !errors.Is(context.Cause(req.Context()), ErrNotNeeded) {
		t.router.setChosen(rt, nil)
	}
	return resp, err
}

func (r *Router) setChosen(rt *route, way http.RoundTripper) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rt.chosen = way
}

func (t target) findRoute() *route {
	r := t.router
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes == nil {
		r.routes = map[target]*route{}
	}
	if time.Since(r.pruned) > routeMemory {
		r.pruned = time.Now()
		maps.DeleteFunc(r.routes, func(_ target, rt *route) bool { return time.Since(rt.used) > routeMemory })
	}
	rt := r.routes[t]
	if rt == nil {
		options := httpclient.Options{Dial: t.dialTunnel, DialTLS: t.dialTunnel, IdlePerHost: idlePerSlave, HeaderTimeout: r.HeaderTimeout}
		rt = &route{tunnels: httpclient.Transport(options), choosing: make(chan struct{}, 1)}
		rt.tunnels.IdleConnTimeout = idleTimeout
		r.routes[t] = rt
	}
	rt.used = time.Now()
	return rt
}

// dialTunnel opens a tunnel, and does the TLS handshake with the slave.
func (t target) dialTunnel(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, chooseTimeout)
	defer cancel()
	nc, err := t.router.Open(ctx, t.id)
	if err != nil {
		// The cause is not wrapped: a master's refusal must not pass for the slave's.
		return nil, &net.OpError{Op: "dial", Net: "through the leader", Err: errors.New(err.Error())}
	}
	if t.router.TLS == nil {
		return nc, nil
	}
	config := transport.Current(t.router.TLS).Clone()
	config.NextProtos = nil
	if domain := t.router.Domain; domain != "" {
		config.ServerName = string(transport.SlaveDuty) + "." + domain
	} else if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(t.address)
	}
	secure := tls.Client(nc, config)
	if err := dial.Handshake(ctx, secure); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secure, nil
}

func (t target) chooseOnce(ctx context.Context, rt *route) (http.RoundTripper, error) {
	select {
	case rt.choosing <- struct{}{}:
		defer func() { <-rt.choosing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t.router.mu.Lock()
	way := rt.chosen
	t.router.mu.Unlock()
	if way != nil {
		return way, nil
	}
	way, err := t.choose(ctx, rt.tunnels)
	t.router.setChosen(rt, way)
	return way, err
}

// choose returns the way on which the slave answers first, as in Happy Eyeballs.
func (t target) choose(ctx context.Context, tunnels http.RoundTripper) (http.RoundTripper, error) {
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithTimeoutCause(ctx, chooseTimeout, fmt.Errorf("no answer within %v", chooseTimeout))
	defer cancel()
	direct, tunneled := make(chan error, 1), make(chan error, 1)
	probes.Go(func() { direct <- t.probe(ctx, t.router.Direct) })
	tryTunnel := sync.OnceFunc(func() {
		probes.Go(func() { tunneled <- t.probe(ctx, tunnels) })
	})
	late := time.After(headStart)
	var directErr, tunnelErr error
	for directErr == nil || tunnelErr == nil {
		select {
		case <-late:
			tryTunnel()
		case directErr = <-direct:
			if directErr == nil {
				return t.router.Direct, nil
			}
			tryTunnel()
		case tunnelErr = <-tunneled:
			if tunnelErr == nil {
				return tunnels, nil
			}
		}
	}
	return nil, fmt.Errorf("%w; no tunnel either: %v", directErr, tunnelErr)
}

// probe returns nil if the slave itself answers. It sends no token.
func (t target) probe(ctx context.Context, way http.RoundTripper) error {
	u := url.URL{Scheme: "http", Host: t.address, Path: "/health", RawQuery: url.Values{slaveParameter: {string(t.id)}}.Encode()}
	if t.router.TLS != nil {
		u.Scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	resp, err := way.RoundTrip(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusMisdirectedRequest:
		return errOtherSlave
	}
	return errUnidentified
}
