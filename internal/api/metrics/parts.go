package metrics

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// A Part has the metrics that a master, a slave or a framework serves at its own /metrics.
type Part struct {
	Set     *Set // nil for a framework
	Figures []Figure
}

type partHandler struct {
	http.Handler
	gather func(context.Context) Part
}

// WithPart returns a handler whose metrics PartOf can read, without a request or a check of access.
func WithPart(h http.Handler, gather func(context.Context) Part) http.Handler {
	return &partHandler{h, gather}
}

// PartOf returns the metrics of a handler from WithPart, and none for any other.
func PartOf(ctx context.Context, h http.Handler) Part {
	if part, is := h.(*partHandler); is {
		return part.gather(ctx)
	}
	return Part{}
}

// WriteParts answers with the metrics of all parts. Those of the process and of Go come once, from own.
func WriteParts(w http.ResponseWriter, r *http.Request, own *Set, parts []Part) {
	measured := prometheus.Gatherers{own.process}
	var figures []Figure
	for _, p := range parts {
		if p.Set != nil {
			measured = append(measured, p.Set.timers)
		}
		figures = append(figures, p.Figures...)
	}
	write(w, r, measured, withEarliestExpiry(figures))
}

// withEarliestExpiry keeps one figure of each name from Certificate, which several parts report.
func withEarliestExpiry(figures []Figure) []Figure {
	earliest := map[string]Figure{}
	figures = slices.DeleteFunc(figures, func(f Figure) bool {
		if !strings.HasPrefix(f.Name, "meros_tls_") {
			return false
		}
		if known, seen := earliest[f.Name]; !seen || f.Value < known.Value {
			earliest[f.Name] = f
		}
		return true
	})
	return slices.AppendSeq(figures, maps.Values(earliest))
}

// A Dotted is a web.Figure, whose name has Marathon's form, such as apps.active.
type Dotted = struct {
	Name  string
	Value int64
	Total bool
	Help  string
}

// FromDotted names figures for Prometheus, each with the prefix.
func FromDotted[F ~Dotted](prefix string, figures []F) []Figure {
	all := make([]Figure, len(figures))
	for i := range figures {
		f := Dotted(figures[i])
		all[i] = Figure{Name: prefix + "_" + strings.ReplaceAll(f.Name, ".", "_"), Help: f.Help, Total: f.Total, Value: float64(f.Value)}
	}
	return all
}

// WithDotted is WithPart for a framework that serves its figures with web.Metrics.
func WithDotted[F ~Dotted](h http.Handler, prefix string, figures func() []F) http.Handler {
	return WithPart(h, func(context.Context) Part { return Part{Figures: FromDotted(prefix, figures())} })
}
