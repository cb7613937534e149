package masterhttp

import (
	"fmt"
	"net/http"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A Service is where a framework serves its API.
type Service struct {
	ID   offer.FrameworkID `json:"id"`
	Name string            `json:"name"`
	URL  string            `json:"url"`
	// Verified means that the policy reserves the name for the framework, or that its certificate
	// has that name. Clients may then send it their tokens.
	// It is false for an address that another tenant has chosen.
	Verified bool `json:"verified"`
}

// service finds a framework for those who may use its API, which does not need the right to see it.
func (h *handler) service(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	awaited := h.awaited(r, fromFrameworks) // first, or a framework that returns in between would be missed
	s, o := h.s.CLI.Service(r.Context(), name)
	switch {
	case !access.Allow(w, r, access.UseService, o):
	case s.ID == "" && awaited != "":
		failRecovering(w, awaited)
	case s.ID == "":
		fail(w, http.StatusNotFound, offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("no framework %.80q with an API is connected", name)))
	default:
		reply(w, s)
	}
}
