package master

import (
	"net/http"

	"github.com/meros-project/meros/internal/masterhttp"
	"github.com/meros-project/meros/offer/access"
)

func (m *Master) pkiSource() masterhttp.PKISource { return masterhttp.PKISource{} }

type pkiState struct{}

// tokenPrincipal authenticates a request by its Authorization header. It returns the zero Principal if
// there is none.
func (m *Master) tokenPrincipal(*http.Request) (access.Principal, error) {
	return access.Principal{}, nil
}

// checkCertificate returns an error if the verified certificate of a request has been revoked.
func (m *Master) checkCertificate(*http.Request) error { return nil }
