package console

import (
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/meros-project/meros/offer"
)

// ssoCookie holds a sign-in that is in progress: its state, its PKCE verifier and its redirect URI.
const ssoCookie = "meros_sso"

// serveSSO sends a browser to the identity provider, and signs it in when it returns.
func (s *Server) serveSSO(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if !query.Has("state") {
		s.startSSO(w, r)
		return
	}
	var begun url.Values
	if c, err := r.Cookie(ssoCookie); err == nil {
		begun, _ = url.ParseQuery(c.Value)
	}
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
	s.setHeaders(w, r)
	s.setSession(w, token, expires)
	redirect(w, "./")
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
	s.setSSOCookie(w, url.Values{"state": {state}, "verifier": {verifier}, "redirect": {back}}.Encode(), 10*60)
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
