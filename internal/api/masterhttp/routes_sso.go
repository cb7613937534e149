package masterhttp

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// The routes of single sign-on.
const (
	SSOStartPath = "/access/sso/start"
	SSOLoginPath = "/access/sso/login"
)

// SSOSource is what the routes of single sign-on need from the master. It is zero if that is off. An
// error that is no *offer.Refusal is the identity provider's fault.
type SSOSource struct {
	Start func(r *http.Request, verifier, redirect string) (address, state string, err error)
	Login func(*http.Request, SSOLogin) (SSOGrant, error)
}

// An SSOGrant is the answer to a login.
type SSOGrant struct {
	pki.Token
	// Warnings say why the credential may allow less than its holder expects.
	Warnings []string `json:"warnings,omitempty"`
}

// An SSOLogin is the body of both routes. A login has either an ID token or the other three strings.
type SSOLogin struct {
	// Verifier is the PKCE code verifier, which the caller draws.
	Verifier string `json:"verifier,omitempty"`
	Redirect string `json:"redirect_uri,omitempty"`
	Code     string `json:"code,omitempty"`
	IDToken  string `json:"id_token,omitempty"`
	// Certificate asks for a join token instead of a bearer token, if the cluster has its own CA.
	Certificate bool `json:"certificate,omitempty"`
}

func (h *handler) ssoRoutes() []route {
	const maxLogin = 64 << 10
	return []route{
		{pattern: "POST " + SSOStartPath, action: access.Public, body: maxLogin, serve: h.leading(h.ssoStart)},
		{pattern: "POST " + SSOLoginPath, action: access.Public, body: maxLogin, serve: h.leading(h.ssoLogin)},
	}
}

func (h *handler) readSSO(w http.ResponseWriter, r *http.Request) (in SSOLogin, ok bool) {
	switch {
	case h.s.SSO.Start == nil:
		fail(w, http.StatusConflict, offer.Refuse(offer.ReasonUnsupported, "the leading master has no single sign-on; start the masters with --oidc-issuer"))
	case !decode(w, r, &in, `{"verifier": ..., "redirect_uri": ..., "code": ...} or {"id_token": ...}`):
	case in.IDToken == "" && (len(in.Verifier) < 43 || len(in.Verifier) > 128 || in.Redirect == ""):
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(
			"verifier of %d bytes, redirect_uri %.80q: are not valid (allowed: 43 to 128 bytes and a URL, or id_token)", len(in.Verifier), in.Redirect)))
	default:
		return in, true
	}
	return in, false
}

func (h *handler) ssoStart(w http.ResponseWriter, r *http.Request) {
	if in, ok := h.readSSO(w, r); ok {
		address, state, err := h.s.SSO.Start(r, in.Verifier, in.Redirect)
		answerSSO(w, map[string]string{"url": address, "state": state}, err)
	}
}

func (h *handler) ssoLogin(w http.ResponseWriter, r *http.Request) {
	if in, ok := h.readSSO(w, r); ok {
		grant, err := h.s.SSO.Login(r, in)
		answerSSO(w, grant, err)
	}
}

// answerSSO blames the provider with 424, because clients take 502 and 503 for a failing master.
func answerSSO(w http.ResponseWriter, v any, err error) {
	if err != nil && !errors.As(err, new(*offer.Refusal)) {
		fail(w, http.StatusFailedDependency, err)
		return
	}
	answerPKI(w, v, err)
}
