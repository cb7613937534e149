package slave

import (
	"net/http"
)

// ofTheCluster are the questions about the whole cluster that a slave passes on, so that any node may be asked them.
var ofTheCluster = []string{"/members", "/slaves", "/tasks", "/frameworks", "/roles", "/state-summary", "/explain", "/queue"}

// masterAddress is that of the master that answers this slave; empty while none does.
func (s *Slave) masterAddress() string {
	if leader := s.leader.Load(); leader != nil {
		return *leader
	}
	return ""
}

// toLeader redirects to the master that this slave is connected to.
func (s *Slave) toLeader(w http.ResponseWriter, r *http.Request) {
	leader := s.masterAddress()
	if leader == "" {
		w.Header().Set("Retry-After", "1")
		http.Error(w, "this slave is not connected to a master just now", http.StatusServiceUnavailable)
		return
	}
	scheme := "http"
	if s.cfg.TLS != nil {
		scheme = "https"
	}
	w.Header().Set("Location", scheme+"://"+leader+r.URL.RequestURI())
	w.WriteHeader(http.StatusTemporaryRedirect)
}
