package ca

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// ErrRevoked is the error for a certificate that was revoked.
var ErrRevoked error = revokedError{}

// revokedCode identifies ErrRevoked in a master's answer.
const revokedCode = "certificate_revoked"

type revokedError struct{}

func (revokedError) Error() string { return "the certificate has been revoked" }

// ErrorCode is what access.Checker sends as the code of its 401.
func (revokedError) ErrorCode() string { return revokedCode }

// An Identity is a node's certificate and the authorities that it trusts. Both change while the node
// runs. It is safe for concurrent use.
type Identity struct {
	log   *slog.Logger
	files *files // nil with the built-in authority
	dir   string // empty with an outside authority

	replicas *Replicas // nil without a secret

	tokenMasters []string // of the join token that the node was started with; never stored
	goneSlave    string   // see GoneSlave; never stored

	contactsMu sync.Mutex
	contacts   []string

	ended atomic.Pointer[func(holder string) bool] // see RefuseEnded

	current atomic.Pointer[material]
	writing sync.Mutex // serializes changes

	mu    sync.Mutex
	conns map[*Conn]struct{} // whose peers have a verified certificate
}

// material is an Identity at one moment.
type material struct {
	cert     tls.Certificate // empty for a client without one
	previous tls.Certificate // empty until the first renewal
	roots    []*x509.Certificate
	pool     *x509.CertPool
	stored   stored        // zero with an outside authority
	replaced chan struct{} // closed when a newer material is published
}

func newIdentity(log *slog.Logger) *Identity {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Identity{log: log, conns: map[*Conn]struct{}{}}
}

// publish makes m current and begins to close the connections that it no longer allows. The caller
// waits for closing after it has released its locks: below a tunnel's connection lies another guarded
// one, whose Close takes id.mu and may block on a peer that does not read.
func (id *Identity) publish(m material, closing *sync.WaitGroup) {
	m.pool, m.replaced = id.newPool(m.roots), make(chan struct{})
	old := id.current.Swap(&m)
	if old == nil {
		return
	}
	close(old.replaced)
	purge := id.files != nil || m.stored.State.Purged > old.stored.State.Purged
	id.mu.Lock()
	defer id.mu.Unlock()
	for c := range id.conns {
		leaf := c.chains[0][0]
		if revoked := m.revoked(leaf); revoked || purge && m.check(c.chains) != nil {
			id.disconnect(c, revoked, closing)
		}
	}
}

// disconnect begins to close a connection. The caller holds id.mu.
func (id *Identity) disconnect(c *Conn, revoked bool, closing *sync.WaitGroup) {
	leaf := c.chains[0][0]
	delete(id.conns, c)
	closing.Go(func() {
		id.log.Info("closing the connection of a peer that is no longer trusted", "remote", c.RemoteAddr(),
			"principal", leaf.Subject.CommonName, "revoked", revoked)
		_ = c.Conn.Close()
	})
}

func (id *Identity) material() *material {
	if id.files != nil {
		id.reloadFiles()
	}
	return id.current.Load()
}

// check applies revocations and retirements to chains that were verified, perhaps by older roots.
func (m *material) check(chains [][]*x509.Certificate) error {
	if len(chains) == 0 {
		return nil
	}
	if m.revoked(chains[0][0]) {
		return ErrRevoked
	}
	for _, chain := range chains {
		if slices.ContainsFunc(chain, m.trusts) {
			return nil
		}
	}
	return errors.New("the certificate's authority is no longer trusted")
}

func (m *material) revoked(cert *x509.Certificate) bool {
	_, revoked := m.stored.State.Revoked[cert.Subject.SerialNumber]
	return revoked
}

// trusts compares keys, because a root also appears cross-signed.
func (m *material) trusts(cert *x509.Certificate) bool {
	return slices.ContainsFunc(m.roots, func(root *x509.Certificate) bool {
		return bytes.Equal(root.RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo)
	})
}

// Revoked reports whether a certificate's holder has been revoked, or has ended.
func (id *Identity) Revoked(cert *x509.Certificate) bool {
	return id.current.Load().revoked(cert) || id.hasEnded(cert)
}

// Check applies revocations and retirements to verified chains.
func (id *Identity) Check(chains [][]*x509.Certificate) error {
	if len(chains) > 0 && id.hasEnded(chains[0][0]) {
		return ErrRevoked
	}
	return id.current.Load().check(chains)
}

// VerifyClient verifies the certificates that a client presented.
func (id *Identity) VerifyClient(presented []*x509.Certificate) ([][]*x509.Certificate, error) {
	return id.verifyClientAt(presented, time.Now())
}

func (id *Identity) verifyClientAt(presented []*x509.Certificate, at time.Time) ([][]*x509.Certificate, error) {
	m := id.material()
	chains, err := verify(presented, x509.VerifyOptions{Roots: m.pool, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err == nil {
		err = id.Check(chains)
	}
	if err != nil {
		return nil, err
	}
	return chains, nil
}

func verify(presented []*x509.Certificate, options x509.VerifyOptions) ([][]*x509.Certificate, error) {
	options.Intermediates = x509.NewCertPool()
	for _, cert := range presented[1:] {
		options.Intermediates.AddCert(cert)
	}
	return presented[0].Verify(options)
}

// Leaf returns the present certificate, or nil if there is none.
func (id *Identity) Leaf() *x509.Certificate { return id.material().presented().Leaf }

// Expiry returns when the certificate and the newest authority expire. The first is zero without a
// certificate.
func (id *Identity) Expiry() (certificate, authority time.Time) {
	m := id.material()
	for _, root := range m.roots {
		if root.NotAfter.After(authority) {
			authority = root.NotAfter
		}
	}
	if m.cert.Leaf != nil {
		certificate = m.presented().Leaf.NotAfter
	}
	return certificate, authority
}

// TLS returns a configuration for clients and servers that follows renewals and revocations.
func (id *Identity) TLS() *tls.Config {
	pool := id.material().pool
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true, // so that each connection is verified in full
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if m := id.material(); m.cert.Leaf != nil {
				return m.presented(), nil
			}
			return nil, errors.New("there is no certificate to serve with")
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			id.reloadLogin()
			return id.material().presented(), nil
		},
		VerifyConnection: func(s tls.ConnectionState) error { return id.Check(s.VerifiedChains) },
	}
}

// Current returns a copy of cfg with the roots that are trusted now.
func (id *Identity) Current(cfg *tls.Config) *tls.Config {
	cfg = cfg.Clone()
	cfg.RootCAs = id.material().pool
	if cfg.ClientCAs != nil {
		cfg.ClientCAs = cfg.RootCAs
	}
	return cfg
}

// A Conn lies below a TLS connection, and is closed when its peer is no longer trusted.
type Conn struct {
	net.Conn
	id     *Identity
	chains [][]*x509.Certificate // guarded by id.mu
	closed bool                  // likewise
}

// Guard wraps a connection before its handshake, which must then call Admit.
func (id *Identity) Guard(nc net.Conn) *Conn { return &Conn{Conn: nc, id: id} }

// Admit records the peer's verified chains, unless they have been revoked meanwhile.
func (c *Conn) Admit(chains [][]*x509.Certificate) error {
	c.id.mu.Lock()
	defer c.id.mu.Unlock()
	err := c.id.Check(chains)
	if err == nil && len(chains) > 0 && !c.closed {
		c.chains = chains
		c.id.conns[c] = struct{}{}
	}
	return err
}

// Chains returns what Admit recorded.
func (c *Conn) Chains() [][]*x509.Certificate {
	c.id.mu.Lock()
	defer c.id.mu.Unlock()
	return c.chains
}

// Close closes the connection and forgets it.
func (c *Conn) Close() error {
	c.id.mu.Lock()
	c.closed = true
	delete(c.id.conns, c)
	c.id.mu.Unlock()
	return c.Conn.Close()
}
