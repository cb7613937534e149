package meros

import (
	"net/http"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/restorewait"
)

// serveProbe answers the liveness and readiness routes for the whole node.
func (n *Node) serveProbe(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == httpguard.LivenessPath {
		httpguard.AnswerProbe(w, n.started.Load() && !n.ended.Load())
		return
	}
	if !n.hasBeenReady() {
		waiting, _ := n.awaitsFounding.Load().(func() bool)
		httpguard.AnswerProbe(w, waiting != nil && waiting())
		return
	}
	n.mu.Lock()
	stopping := n.stopped
	n.mu.Unlock()
	if m := n.Master(); m != nil && !stopping {
		m.Handler().ServeHTTP(w, r)
		return
	}
	httpguard.AnswerProbe(w, !stopping)
}

func (n *Node) hasBeenReady() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

// waitingHandler serves the port of a replica that has no credentials yet.
func (n *Node) waitingHandler(ready, awaitsRestore func() bool) http.Handler {
	restorewait.Set(n.ready, awaitsRestore)
	n.awaitsFounding.Store(ready)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if httpguard.IsProbe(r) {
			n.serveProbe(w, r)
		} else {
			unavailable(w, ca.ErrReplicaWaits.Error())
		}
	})
}
