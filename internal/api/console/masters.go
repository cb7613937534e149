package console

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/silence"
)

const (
	// membersAge is how long the list of masters is reused.
	membersAge = 2 * time.Second
	// probeTimeout bounds the wait for the list.
	probeTimeout = 2 * time.Second
)

// masters caches who the masters are.
type masters struct {
	mu      sync.Mutex
	members []election.Member
	listed  time.Time
}

func (s *Server) members(ctx context.Context) []election.Member {
	m := &s.masters
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.members) == 0 || time.Since(m.listed) > membersAge {
		ctx, cancel := silence.Limit(ctx, probeTimeout)
		defer cancel()
		if list, err := s.src.Members(ctx); err == nil {
			m.members = list
		}
		m.listed = time.Now()
	}
	return m.members
}

func (s *Server) scheme() string {
	if s.src.TLS != nil {
		return "https"
	}
	return "http"
}

// peerOrigins returns the origins of all masters if there are several. A page turns to them when
// its own master dies. IPv6 addresses are left out: a Content-Security-Policy cannot name them.
func (s *Server) peerOrigins(ctx context.Context) []string {
	members := s.members(ctx)
	if len(members) < 2 {
		return nil
	}
	var origins []string
	for _, m := range members {
		host, port, err := net.SplitHostPort(strings.ToLower(m.Address))
		if err == nil && host != "" && strings.Trim(host+port, "abcdefghijklmnopqrstuvwxyz0123456789.-") == "" {
			origins = append(origins, s.scheme()+"://"+host+":"+port)
		}
	}
	return origins
}

// FromPeer reports whether r is for the console and was sent by a page of one of the masters.
func (s *Server) FromPeer(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	u, err := url.Parse(origin)
	if origin == "" || err != nil || !strings.HasPrefix(r.URL.Path, "/ui/") {
		return false
	}
	peers := s.peerOrigins(r.Context())
	return slices.Contains(peers, origin) || u.Hostname() == "localhost" && slices.Contains(peers, u.Scheme+"://127.0.0.1:"+u.Port())
}

// allowPeer lets the pages of other masters read this one's answers. It reports whether the request
// was their preflight, which it answers. It changes r, so that the leader does not decide again.
func (s *Server) allowPeer(w http.ResponseWriter, r *http.Request) bool {
	if !s.FromPeer(r) {
		return false
	}
	origin := r.Header.Get("Origin")
	if _, host, _ := strings.Cut(origin, "://"); !strings.EqualFold(host, r.Host) { // this master's own pages send Origin too
		useSessionOfPeerPage(r)
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", origin)
	r.Header.Del("Origin")
	r.Header.Del("Sec-Fetch-Site")
	h.Set("Access-Control-Allow-Credentials", "true")
	h.Set("Access-Control-Expose-Headers", noteHeader)
	h.Add("Vary", "Origin")
	if r.Method != http.MethodOptions {
		return false
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// useSessionOfPeerPage replaces this host's cookie, which may be another user's. A page of another
// master sends its session as a token, because its cookie is bound to that master's host.
func useSessionOfPeerPage(r *http.Request) {
	r.Header.Del("Cookie")
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		r.AddCookie(&http.Cookie{Name: sessionCookie, Value: token})
	}
	r.Header.Set(tabHeader, sessionID(r))
}
