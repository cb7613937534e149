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
)

const (
	// membersAge is how long the list of masters, and whether they answer, is reused.
	membersAge = 2 * time.Second
	// probeTimeout bounds the wait for the list, and for one master's health check.
	probeTimeout = 2 * time.Second
)

// masters caches who the masters are and which of them are down.
type masters struct {
	mu      sync.Mutex
	members []election.Member
	listed  time.Time
	down    map[string]bool // by address; replaced, never changed
	probed  time.Time
	probing bool
}

func (s *Server) members(ctx context.Context) []election.Member {
	m := &s.masters
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.members) == 0 || time.Since(m.listed) > membersAge {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if list, err := s.src.Members(ctx); err == nil {
			m.members = list
		}
		m.listed = time.Now()
	}
	return m.members
}

// downMasters returns the masters that fail their health check. One live page at a time probes
// them; other requests get the last result and never wait.
func (q *request) downMasters(members []election.Member) map[string]bool {
	m := &q.s.masters
	m.mu.Lock()
	defer m.mu.Unlock()
	if !q.refresh || m.probing || time.Since(m.probed) < membersAge {
		return m.down
	}
	m.probing = true
	m.mu.Unlock()
	began := time.Now()
	ctx, cancel := context.WithTimeout(q.Context(), probeTimeout)
	defer cancel()
	failed := make([]bool, len(members))
	var probes sync.WaitGroup
	for i, member := range members {
		if !member.Leader {
			probes.Go(func() { failed[i] = !q.s.answers(ctx, member.Address) })
		}
	}
	probes.Wait()
	q.waited += time.Since(began)
	m.mu.Lock()
	m.probing = false
	if q.Context().Err() == nil {
		m.down, m.probed = map[string]bool{}, time.Now()
		for i, member := range members {
			m.down[member.Address] = failed[i]
		}
	}
	return m.down
}

func (s *Server) answers(ctx context.Context, address string) bool {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.scheme()+"://"+address+"/health", nil)
	if err != nil {
		return false
	}
	answer, err := s.client.Do(r)
	if err == nil {
		_ = answer.Body.Close()
	}
	return err == nil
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
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
	r.Header.Del("Origin")
	r.Header.Del("Sec-Fetch-Site")
	h.Set("Access-Control-Allow-Credentials", "true")
	h.Add("Vary", "Origin")
	if r.Method != http.MethodOptions {
		return false
	}
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type")
	w.WriteHeader(http.StatusNoContent)
	return true
}
