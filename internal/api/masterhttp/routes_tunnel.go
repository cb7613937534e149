package masterhttp

import (
	"errors"
	"net/http"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A TunnelSource serves the two ends of tunnels to slaves. After an error, nothing has been written.
type TunnelSource struct {
	Relay, Accept func(http.ResponseWriter, *http.Request) error
}

func (h *handler) tunnelRoutes() []route {
	return []route{
		{pattern: "GET /slaves/{id}/tunnel", action: access.ViewCluster, serve: h.leading(upgrading(h.s.Tunnels.Relay))},
		{pattern: "GET " + tunnel.DialBackPath, action: access.Public, serve: upgrading(h.s.Tunnels.Accept)}, // the ticket is the credential
	}
}

func upgrading(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := tunnel.CheckUpgrade(r)
		if err == nil {
			err = serve(w, r)
		}
		if _, refused := errors.AsType[*offer.Refusal](err); refused {
			fail(w, statusOf(err), err)
		} else if err != nil {
			fail(w, http.StatusBadGateway, err)
		}
	}
}
