package masterhttp

import (
	"errors"
	"net/http"

	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A TunnelSource serves the two ends of tunnels. After an error, nothing has been written.
type TunnelSource struct {
	Relay, Accept func(http.ResponseWriter, *http.Request) error // to slaves
	Call, Attach  func(http.ResponseWriter, *http.Request) error // to frameworks
}

// maxCallBody is as much as a launcher takes.
const maxCallBody = 4 << 20

func (h *handler) tunnelRoutes() []route {
	routes := []route{
		{pattern: "GET /slaves/{id}/tunnel", action: access.ViewCluster, serve: h.leading(upgrading(h.s.Tunnels.Relay))},
		{pattern: "GET " + tunnel.DialBackPath, action: access.Public, serve: upgrading(h.s.Tunnels.Accept)}, // the ticket is the credential
		{pattern: "GET " + tunnel.AttachPath, action: access.ViewCluster, serve: h.leading(upgrading(h.s.Tunnels.Attach))},
	}
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		routes = append(routes, route{pattern: method + " /frameworks/{id}/api/{path...}", action: access.UseService, scoped: true,
			relays: true, body: maxCallBody, serve: h.leading(relaying(h.s.Tunnels.Call))})
	}
	return routes
}

func upgrading(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return relaying(func(w http.ResponseWriter, r *http.Request) error {
		if err := tunnel.CheckUpgrade(r); err != nil {
			return err
		}
		return serve(w, r)
	})
}

func relaying(serve func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := serve(w, r)
		if _, refused := errors.AsType[*offer.Refusal](err); refused {
			fail(w, statusOf(err), err)
		} else if err != nil {
			fail(w, http.StatusBadGateway, err)
		}
	}
}
