package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	sessionCookie = "meros_console"
	// tabHeader has the sessionID with which a tab was loaded. The cookie may have changed since.
	// In an answer, it says that the tab must reload.
	tabHeader = "Meros-Session"
)

// sessionOf returns the token of a browser that came by a sign-in link, or "".
func sessionOf(r *http.Request) string {
	if c, err := r.Cookie(sessionCookie); err == nil {
		return c.Value
	}
	return ""
}

// sessionID names the request's session without giving its token away.
func sessionID(r *http.Request) string {
	token := sessionOf(r)
	if token == "" {
		return "none"
	}
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(token)))
}

// refuseStaleTab answers a tab that shows another session than the cookie's, and reports whether it
// did. The tab would otherwise act as a user whom it does not show.
func refuseStaleTab(w http.ResponseWriter, r *http.Request) bool {
	if shown := r.Header.Get(tabHeader); shown == "" || shown == sessionID(r) {
		return false
	}
	w.Header().Set(tabHeader, "changed")
	w.Header().Set("Cache-Control", "no-store")
	replyError(w, failf(http.StatusUnauthorized, "This browser has signed in or out since the page was loaded. Reload it."))
	return true
}

// replaceSession ends a sign-in: it revokes the session that the browser had, which open tabs may
// still hold, sets the cookie, and leads to a page.
func (s *Server) replaceSession(w http.ResponseWriter, r *http.Request, token string, expires time.Time, page string) {
	if old := sessionOf(r); old != "" {
		ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
		defer cancel()
		if err := s.src.EndSignIn(ctx, old); err != nil {
			s.refuse(w, r, failf(http.StatusUnauthorized, "This browser's earlier session could not be revoked. Sign in again."))
			return
		}
	}
	s.setHeaders(w, r)
	s.setSession(w, token, expires)
	redirect(w, page)
}

// setSession sets the cookie or, with no token, deletes it. It has no Path, so a browser binds it
// to the console's directory, whatever the prefix.
func (s *Server) setSession(w http.ResponseWriter, token string, expires time.Time) {
	c := &http.Cookie{Name: sessionCookie, Value: token, Expires: expires, HttpOnly: true, Secure: s.src.TLS != nil, SameSite: http.SameSiteLaxMode}
	if token == "" {
		c.MaxAge = -1
	}
	http.SetCookie(w, c)
}

// authenticate calls next with the caller's identity. It changes r: the cookie becomes a bearer
// token. A browser that is refused gets a page instead of the API's JSON.
func (s *Server) authenticate(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
	token := sessionOf(r)
	if token != "" && r.Header.Get("Authorization") == "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	gate := &gateWriter{ResponseWriter: w}
	s.src.Authenticate(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		gate.open = true
		next(w, r)
	})).ServeHTTP(gate, r)
	if gate.open {
		return
	}
	err := failf(gate.status, "The leading master does not answer. If it has died, the others elect a new one.")
	switch {
	case gate.status == http.StatusBadGateway && r.Method == http.MethodPost:
		err = failf(gate.status, "The leading master did not answer, so the outcome is unknown. Check before you try again.")
	case gate.status == http.StatusTooManyRequests:
		err = failf(gate.status, "You have exceeded your rate limit. Try again.")
	case gate.status == http.StatusUnauthorized:
		err = failf(gate.status, "Your credentials are missing, have expired or were revoked.")
		// The answer to a tab's script could delete the cookie of the sign-in that has just revoked this one.
		if token != "" && r.Header.Get(tabHeader) == "" {
			s.setSession(w, "", time.Time{})
			r.Header.Del("Cookie")
		}
	}
	s.refuse(w, r, err)
}

func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	s.setHeaders(w, r)
	if r.Method == http.MethodPost || wantsStream(r) || r.Header.Get("Accept") == "application/json" {
		replyError(w, err)
		return
	}
	f := s.problem(r, err)
	f.Static = f.Static || r.URL.Path == "/ui/signin" // a stream would try the code again
	s.writeDocument(w, r, f)
}

// A gateWriter discards the answer to a request that has not passed authentication or has not
// reached the leader, and renews the write deadline for the others.
type gateWriter struct {
	http.ResponseWriter
	open   bool
	status int
}

func (g *gateWriter) WriteHeader(status int) {
	g.status = status
	// The console never answers in plain text. The forwarder does, when it cannot reach the leader.
	if status >= http.StatusBadGateway && strings.HasPrefix(g.Header().Get("Content-Type"), "text/plain") {
		g.open = false
	}
	if g.open {
		g.ResponseWriter.WriteHeader(status)
	}
}

func (g *gateWriter) Write(b []byte) (int, error) {
	if !g.open {
		return len(b), nil
	}
	// The server's own deadline would cut off a stream or a long download.
	_ = http.NewResponseController(g.ResponseWriter).SetWriteDeadline(time.Now().Add(writeTimeout)) // a host's writer may have none
	return g.ResponseWriter.Write(b)
}

func (g *gateWriter) Unwrap() http.ResponseWriter { return g.ResponseWriter }

// serveLink answers `meros ui` with the address, relative to the console, that a browser should open.
func (s *Server) serveLink(w http.ResponseWriter, r *http.Request) {
	var out struct {
		Link    string    `json:"link"`
		Expires time.Time `json:"expires,omitzero"`
	}
	p, _ := access.PrincipalFrom(r.Context())
	if p.Name == "" { // a browser is as well known as this caller
		if err := access.Check(r.Context(), access.ViewCluster, access.Object{}); err != nil {
			replyError(w, err)
			return
		}
		httpjson.Reply(w, http.StatusOK, out)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	code, expires, err := s.src.NewSignIn(ctx, p)
	if err != nil {
		replyError(w, err)
		return
	}
	out.Link, out.Expires = link("signin", "code", code), expires
	httpjson.Reply(w, http.StatusOK, out)
}

// serveSignIn exchanges the code of a link for a cookie.
func (s *Server) serveSignIn(w http.ResponseWriter, r *http.Request) {
	if s.src.Forward(w, r) {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	token, expires, err := s.src.RedeemSignIn(ctx, r.URL.Query().Get("code"))
	if refusal, _ := errors.AsType[*offer.Refusal](err); refusal != nil && refusal.Reason == offer.ReasonNotLeader {
		s.refuse(w, r, errNoLeader())
		return
	}
	if err != nil {
		s.refuse(w, r, failf(http.StatusUnauthorized, "This link has expired or has been used."))
		return
	}
	s.replaceSession(w, r, token, expires, cmp.Or(pageAskedFor(r), "./"))
}

// serveSignOut revokes the session. ServeHTTP has deleted its cookie.
func (s *Server) serveSignOut(w http.ResponseWriter, r *http.Request) {
	if token := sessionOf(r); token != "" {
		ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
		defer cancel()
		if s.snapshot(ctx) == nil { // only the leader knows all sessions
			replyError(w, errNoLeader())
			return
		}
		if err := s.src.EndSignIn(ctx, token); err != nil {
			replyError(w, err)
			return
		}
	}
	httpjson.Reply(w, http.StatusOK, map[string]string{"message": "Signed out."})
}
