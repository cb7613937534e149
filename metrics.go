package meros

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/api/metrics"
)

// Metrics returns a handler that serves the Prometheus metrics of the whole node, at any path: those
// of its master, its slave, its registered launchers, controllers, Marathon and Chronos, and of the Go
// runtime. A part that has not started is left out.
//
//	mux.Handle("GET /metrics", node.Metrics())
//
// The handler checks no caller, and the metrics name roles, services and functions, so serve it only
// to your monitoring. Scrape every node, and not its own ports as well, which would count things twice.
func (n *Node) Metrics() http.Handler {
	process := metrics.NewSet()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The request's context may name a caller, who would see only a part of the cluster.
		metrics.WriteParts(w, r, process, n.gatherMetrics(context.Background()))
	})
}

func (n *Node) gatherMetrics(ctx context.Context) []metrics.Part {
	parts := []metrics.Part{{Figures: metrics.Certificate(n.config().TLS)}}
	if m := n.Master(); m != nil {
		parts = append(parts, metrics.PartOf(ctx, m.Handler())) // with the launchers'
	} else if n.cfg.NoMaster {
		parts = append(parts, metrics.Part{Figures: n.frameworkFigures()})
	}
	if s := n.Slave(); s != nil {
		parts = append(parts, metrics.PartOf(ctx, s.Handler()))
	}

	for _, r := range n.registrations() {
		h := r.handler.Load()
		if h == nil {
			continue
		}
		part := metrics.PartOf(ctx, *h)
		for i := range part.Figures { // all controllers use the same names
			part.Figures[i].Labels = map[string]string{"framework": r.name}
		}
		parts = append(parts, part)
	}
	return parts
}
