package master

import (
	"crypto/tls"

	"github.com/meros-project/meros/internal/api/masterhttp"
)

func (m *Master) pkiSource() masterhttp.PKISource {
	return masterhttp.PKISource{Manager: m, Join: m.credentials.Join, Renew: m.credentials.Renew, Trust: m.credentials.AwaitTrust,
		RevokeUnlisted: m.RevokeUnlistedCertificate}
}

// refusesAnonymous reports whether callers without credentials may use only public routes. The
// handshake does not keep them out, because joining nodes and holders of tokens have no
// certificate.
func (m *Master) refusesAnonymous() bool { return m.identity != nil }

// serverTLS returns the configuration for the master's own port.
func (m *Master) serverTLS() *tls.Config {
	if !m.refusesAnonymous() {
		return m.cfg.TLS
	}
	cfg := m.cfg.TLS.Clone()
	cfg.ClientAuth = tls.VerifyClientCertIfGiven
	return cfg
}
