package web

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/meros-project/meros/internal/api/metrics"
)

// A Figure is a metric. Total marks a counter, which only rises while the program runs.
type Figure struct {
	Name  string // such as apps.active
	Value int64
	Total bool
	Help  string // a sentence for Prometheus' HELP line; optional
}

// Metrics serves metrics, each name preceded by prefix. It uses Prometheus' text format if the
// request or the end of its path asks for that, and otherwise the JSON of the original Marathon and
// Chronos.
func Metrics(w http.ResponseWriter, r *http.Request, prefix string, figures []Figure) {
	accept := r.Header.Get("Accept")
	if !strings.HasSuffix(strings.TrimRight(r.URL.Path, "/"), "/prometheus") && !strings.Contains(accept, "version=0.0.4") && !strings.Contains(accept, "openmetrics") {
		gauges, counters, none := map[string]any{}, map[string]any{}, map[string]any{}
		for _, f := range figures {
			if f.Total {
				counters[prefix+"."+f.Name+".counter"] = map[string]int64{"count": f.Value}
			} else {
				gauges[prefix+"."+f.Name+".gauge"] = map[string]int64{"value": f.Value}
			}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]any{"version": "4.0.0", "gauges": gauges, "counters": counters, "histograms": none, "meters": none, "timers": none})
		return
	}
	metrics.Write(w, r, nil, metrics.FromDotted(prefix, figures))
}
