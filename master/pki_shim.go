package master

import (
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

func (m *Master) certificatePrincipal(r *http.Request) (access.Principal, error) {
	return access.FromCertificate(r.TLS, m.cfg.TLSDomain), m.checkCertificate(r)
}

func (m *Master) endOnRevocation(next http.Handler) http.Handler { return next }

func (m *Master) refusesAnonymous() bool { return false }
