package transport

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/auth/ca"
)

// This file applies the changing parts of a configuration from package pki: its roots and its
// revocations. Any other configuration is used as it is.

// Current returns cfg with the roots that are trusted now. Call it for each new connection.
func Current(cfg *tls.Config) *tls.Config {
	if id := ca.Of(cfg); id != nil {
		return id.Current(cfg)
	}
	return cfg
}

// guard returns a connection that is closed when its peer is revoked, and the configuration for its
// handshake.
func guard(nc net.Conn, cfg *tls.Config) (net.Conn, *tls.Config) {
	id := ca.Of(cfg)
	if id == nil {
		return nc, cfg
	}
	guarded, cfg := id.Guard(nc), id.Current(cfg)
	verify := cfg.VerifyConnection
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if verify != nil {
			if err := verify(s); err != nil {
				return err
			}
		}
		return guarded.Admit(s.VerifiedChains)
	}
	return guarded, cfg
}

// server is tls.Server with guard. Where certificates are optional, an HTTP client with an invalid one
// completes the handshake unverified, so that it gets a 401 with the reason instead of a TLS alert.
func server(nc net.Conn, cfg *tls.Config) *tls.Conn {
	id := ca.Of(cfg)
	nc, cfg = guard(nc, cfg)
	if id == nil || cfg.ClientAuth != tls.VerifyClientCertIfGiven {
		return tls.Server(nc, cfg)
	}
	lenient, admit := cfg.Clone(), cfg.VerifyConnection
	lenient.ClientAuth = tls.RequestClientCert
	lenient.VerifyConnection = func(s tls.ConnectionState) error {
		if len(s.PeerCertificates) > 0 {
			s.VerifiedChains, _ = id.VerifyClient(s.PeerCertificates) // none if it fails
		}
		return admit(s)
	}
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, alpns[Node]) || slices.Contains(hello.SupportedProtos, alpns[Raft]) {
			return nil, nil
		}
		return lenient, nil
	}
	takeTurns(cfg)
	return tls.Server(nc, cfg)
}

// stateOf returns the state of a connection after its handshake, with the chains that server verified.
func stateOf(t *tls.Conn) *tls.ConnectionState {
	state := t.ConnectionState()
	if guarded, ok := t.NetConn().(*ca.Conn); ok && state.HandshakeComplete && state.VerifiedChains == nil {
		state.VerifiedChains = guarded.Chains()
	}
	return &state
}

// abort closes a connection below its TLS layer, whose own Close may block on a peer that does not read.
func abort(nc net.Conn) {
	if t, ok := nc.(*tls.Conn); ok {
		nc = t.NetConn()
	}
	_ = nc.Close()
}

// ListenTLS is tls.NewListener, with current roots and revocations. Serve it with ServeHTTP, or with
// a server that was passed to VerifyClients.
func ListenTLS(ln net.Listener, cfg *tls.Config) net.Listener { return tlsListener{ln, cfg} }

type tlsListener struct {
	net.Listener
	cfg *tls.Config
}

func (l tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return server(nc, l.cfg), nil
}

// VerifyClients wraps a server's Handler and ConnContext so that requests from ListenTLS and Mux have
// their TLS.VerifiedChains. Without it their clients may count as anonymous.
func VerifyClients(srv *http.Server) {
	type connKey struct{}
	handler, connContext := srv.Handler, srv.ConnContext
	srv.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, nc)
		}
		if t, ok := nc.(*tls.Conn); ok {
			ctx = context.WithValue(ctx, connKey{}, t.NetConn())
		}
		return ctx
	}
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if guarded, ok := r.Context().Value(connKey{}).(*ca.Conn); ok && r.TLS != nil && r.TLS.VerifiedChains == nil {
			state := *r.TLS
			state.VerifiedChains = guarded.Chains()
			r = r.WithContext(r.Context())
			r.TLS = &state
		}
		handler.ServeHTTP(w, r)
	})
}

// DialTLS returns a DialTLSContext for an http.Transport that follows the roots and revocations of
// cfg. It returns nil for a nil cfg.
func DialTLS(cfg *tls.Config) func(ctx context.Context, network, address string) (net.Conn, error) {
	if cfg == nil {
		return nil
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		return Dialer{TLS: cfg}.Dial(ctx, address, HTTP)
	}
}

// Holder returns the ID of the peer's certificate under the built-in authority, or "".
func (c *Conn) Holder() string {
	if t, ok := c.nc.(*tls.Conn); ok {
		if state := stateOf(t); Known(state) {
			return state.VerifiedChains[0][0].Subject.SerialNumber
		}
	}
	return ""
}
