package console

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
)

// ssoCookie holds a sign-in that is in progress: its state, its PKCE verifier, its redirect URI and
// the page to return to.
const ssoCookie = "meros_sso"

// serveSSO sends a browser to the identity provider, and signs it in when it returns.
func (s *Server) serveSSO(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if !query.Has("state") {
		s.startSSO(w, r)
		return
	}
	begun := begunSSO(r)
	if begun.Get("state") == "" || begun.Get("state") != query.Get("state") {
		s.refuse(w, r, failf(http.StatusUnauthorized, "This sign-in has expired, or began in another browser."))
		return
	}
	if s.src.Forward(w, r) {
		return
	}
	s.setSSOCookie(w, "", -1)
	if query.Has("error") {
		s.refuse(w, r, failf(http.StatusUnauthorized, "The identity provider refused the sign-in: %.80q.", query.Get("error")))
		return
	}
	token, expires, err := s.src.SSO.Finish(r, begun.Get("verifier"), begun.Get("redirect"), query.Get("code"))
	if err != nil {
		s.refuseSSO(w, r, err)
		return
	}
	s.replaceSession(w, r, token, expires, cmp.Or(pageAskedFor(r), "./"))
}

func begunSSO(r *http.Request) (begun url.Values) {
	if c, err := r.Cookie(ssoCookie); err == nil {
		begun, _ = url.ParseQuery(c.Value)
	}
	return begun
}

// maxReturnAddress keeps the cookie within the 4 KiB that browsers store.
const maxReturnAddress = 1000

// pageAskedFor returns the relative address at which a sign-in should end, for a request of a page, of
// a sign-in link or of either step of a single sign-on. It is empty for the overview, and for anything
// but a page of the console.
func pageAskedFor(r *http.Request) string {
	address := strings.TrimPrefix(r.URL.Path, "/ui/") + "?" + r.URL.RawQuery
	switch query := r.URL.Query(); {
	case r.URL.Path == "/ui/sso" && query.Has("state"):
		address = begunSSO(r).Get("to")
	case r.URL.Path == "/ui/sso", r.URL.Path == "/ui/signin":
		address = query.Get("to")
	}

	name, rawQuery, _ := strings.Cut(address, "?")
	isPage := slices.ContainsFunc(pages(), func(p page) bool { return p.pattern == name && p.name == name })
	query, _ := url.ParseQuery(rawQuery) // what does not parse is left out
	address = strings.TrimSuffix(name+"?"+query.Encode(), "?")
	if !isPage || len(address) > maxReturnAddress {
		return ""
	}
	return address
}

func (s *Server) startSSO(w http.ResponseWriter, r *http.Request) {
	// The provider accepts only the redirect URIs that are registered with it, whatever these headers say.
	scheme := "http://"
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		scheme = "https://"
	}
	path, _, _ := strings.Cut(r.RequestURI, "?") // with the prefix of a host that mounts the console
	verifier, back := rand.Text()+rand.Text(), scheme+r.Host+path
	address, state, err := s.src.SSO.Start(r, verifier, back)
	if err != nil {
		s.refuseSSO(w, r, err)
		return
	}
	s.setHeaders(w, r)
	begun := url.Values{"state": {state}, "verifier": {verifier}, "redirect": {back}, "to": {pageAskedFor(r)}}
	s.setSSOCookie(w, begun.Encode(), 10*60)
	redirect(w, address)
}

func (s *Server) setSSOCookie(w http.ResponseWriter, value string, seconds int) {
	http.SetCookie(w, &http.Cookie{Name: ssoCookie, Value: value, MaxAge: seconds, HttpOnly: true, Secure: s.src.TLS != nil, SameSite: http.SameSiteLaxMode})
}

func (s *Server) refuseSSO(w http.ResponseWriter, r *http.Request, err error) {
	why := err.Error()
	if refusal, ok := errors.AsType[*offer.Refusal](err); ok {
		why = refusal.Message
	}
	s.refuse(w, r, failf(http.StatusUnauthorized, "The sign-in failed: %s.", why))
}
