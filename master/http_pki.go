package master

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

func (m *Master) pkiSource() masterhttp.PKISource {
	return masterhttp.PKISource{Manager: m, Join: m.joinNode, Renew: m.renewNode, Trust: m.awaitTrust,
		RevokeUnlisted: m.RevokeUnlistedCertificate}
}

// refusesAnonymous reports whether callers without credentials may use only public routes. The
// handshake does not keep them out, because joining nodes and holders of tokens have no
// certificate.
func (m *Master) refusesAnonymous() bool { return m.pki.identity != nil }

// serverTLS returns the configuration for the master's own port.
func (m *Master) serverTLS() *tls.Config {
	if !m.refusesAnonymous() {
		return m.cfg.TLS
	}
	cfg := m.cfg.TLS.Clone()
	cfg.ClientAuth = tls.VerifyClientCertIfGiven
	return cfg
}

// certificatePrincipal returns the zero Principal for a request without a certificate.
func (m *Master) certificatePrincipal(r *http.Request) (access.Principal, error) {
	if m.pki.identity.BuiltIn() && renewsExpired(r) {
		return access.Principal{}, nil
	}
	if err := m.checkCertificate(r); err != nil {
		return access.Principal{}, err
	}
	p := access.FromCertificate(r.TLS, m.cfg.TLSDomain)
	if transport.Known(r.TLS) && m.pki.identity.BuiltIn() {
		p.Credential = certificateCredential + r.TLS.VerifiedChains[0][0].Subject.SerialNumber
		m.noteIfUnlisted(r.TLS.VerifiedChains[0])
	}
	return p, nil
}

// endOnRevocation cancels a long request, such as a stream, when its token expires or is revoked.
// The transport does the same for certificates.
func (m *Master) endOnRevocation(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, _ := access.PrincipalFrom(r.Context())
		id, ok := strings.CutPrefix(p.Credential, tokenCredential)
		if !ok || !ca.IsID(id) {
			next.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		done := make(chan struct{})
		// The delay spares short requests a goroutine, and lets one that revokes its own token
		// finish.
		watch := time.AfterFunc(time.Second, func() {
			defer close(done)
			m.awaitRevocation(ctx, id)
			cancel()
		})
		defer func() {
			cancel()
			if !watch.Stop() {
				<-done
			}
		}()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// awaitRevocation returns when a token is no longer valid, or ctx ends.
func (m *Master) awaitRevocation(ctx context.Context, id string) {
	for {
		var g ca.Grant
		table, changed := m.items.Watch()
		if items.Get(table, items.TokenKind, id, &g) == nil || m.revoked(table, g.Parent) {
			return
		}
		select {
		case <-changed:
		case <-time.After(time.Until(g.Expires)):
			return
		case <-ctx.Done():
			return
		}
	}
}

// checkCertificate returns an error if a request comes with a certificate that is revoked, expired
// or of another authority. A connection outlives the expiry of its certificate.
func (m *Master) checkCertificate(r *http.Request) (err error) {
	switch id := m.pki.identity; {
	case id == nil || r.TLS == nil || len(r.TLS.PeerCertificates) == 0:
	case transport.Known(r.TLS):
		if id.Revoked(r.TLS.VerifiedChains[0][0]) {
			err = ca.ErrRevoked
		}
	default:
		_, err = id.VerifyClient(r.TLS.PeerCertificates)
	}
	if err != nil {
		return fmt.Errorf("client certificate: %w", err)
	}
	return nil
}
