package egress

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/http/httpproxy"

	"github.com/meros-project/meros/internal/base/httpclient"
)

// Proxy has the fields of fetch.Proxy, which documents them.
type Proxy struct {
	HTTP, HTTPS, NoProxy string
	ResolvesNames        bool
}

// Validate reports a proxy URL that cannot be used. The error omits the URL, which may hold a
// password.
func (p Proxy) Validate() error {
	for _, f := range [][2]string{{"HTTP", p.HTTP}, {"HTTPS", p.HTTPS}} {
		text := f[1]
		if text == "" {
			continue
		}
		if !strings.Contains(text, "://") {
			text = "http://" + text
		}
		u, err := url.Parse(text)
		if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" && u.Scheme != "socks5" && u.Scheme != "socks5h" {
			return fmt.Errorf("%s is not a proxy's URL (allowed: [SCHEME://][USER:PASSWORD@]HOST[:PORT] with http, https or socks5)", f[0])
		}
	}
	return nil
}

// A Transport is an http.RoundTripper that enforces a Policy. Each request has its own
// connection, so each is checked.
type Transport struct {
	Policy Policy
	Proxy  Proxy
	// Trusted is a HOST:PORT that the operator named and that the policy does not apply to.
	Trusted string
	// Roots are the trusted certificate authorities; nil means the system's.
	Roots *x509.CertPool
	// Timeout bounds connecting, the TLS handshake and the wait for the response's header.
	Timeout time.Duration
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, _, err := t.Do(req)
	return resp, err
}

// Do is RoundTrip, and also returns the scope of the address that answered.
func (t *Transport) Do(req *http.Request) (*http.Response, Scope, error) {
	proxy, err := (&httpproxy.Config{HTTPProxy: t.Proxy.HTTP, HTTPSProxy: t.Proxy.HTTPS, NoProxy: t.Proxy.NoProxy}).ProxyFunc()(req.URL)
	if err != nil {
		return nil, Public, err
	}
	var reached atomic.Int64
	dialer := &net.Dialer{Timeout: t.Timeout, Resolver: &net.Resolver{PreferGo: true}}
	switch {
	case hostPort(req.URL) == t.Trusted:
	case proxy != nil:
		scope, err := t.checkProxied(req.Context(), req.URL.Hostname(), dialer.Resolver.LookupNetIP)
		if err != nil {
			return nil, scope, err
		}
		reached.Store(int64(scope))
	default:
		dialer.ControlContext = func(_ context.Context, _, address string, _ syscall.RawConn) error {
			scope, err := t.Policy.checkAddress(address)
			if err == nil {
				reached.Store(int64(scope))
			}
			return err
		}
	}
	resp, err := httpclient.Transport(httpclient.Options{
		Proxy: proxy, Dial: dialer.DialContext, HeaderTimeout: t.Timeout,
		TLS: &tls.Config{RootCAs: t.Roots, MinVersion: tls.VersionTLS12},
	}).RoundTrip(req)
	return resp, Scope(reached.Load()), err
}

func hostPort(u *url.URL) string {
	port := "80"
	if u.Scheme == "https" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

type lookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// checkProxied checks a host that a proxy will connect to. The proxy may pick any of the host's
// addresses, so all must be allowed, and the widest scope is returned.
func (t *Transport) checkProxied(ctx context.Context, host string, lookup lookupFunc) (Scope, error) {
	if err := t.Policy.CheckHost(host); err != nil {
		return Forbidden, err
	}
	addrs, err := lookup(ctx, "ip", host)
	if err != nil {
		name := strings.ToLower(strings.TrimSuffix(host, "."))
		if name == "localhost" || strings.HasSuffix(name, ".localhost") { // the proxy's own loopback
			return t.Policy.Check(netip.IPv6Loopback())
		}
		if t.Proxy.ResolvesNames && ctx.Err() == nil {
			return Public, nil
		}
		return Public, errors.Join(err, errUnresolved)
	}
	widest := Forbidden
	for _, a := range addrs {
		scope, err := t.Policy.Check(a)
		if err != nil {
			return scope, err
		}
		widest = min(widest, scope)
	}
	return widest, nil
}

var errUnresolved = errors.New("the slave checks a host's addresses before it asks the proxy; " +
	"if only the proxy can resolve names, set --proxy-resolves-names (Proxy.ResolvesNames)")
