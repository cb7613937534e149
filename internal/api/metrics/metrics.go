package metrics

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// A Figure is one number as it is now. Those of one Name have the same Help, Total and Label, and differ in Of.
type Figure struct {
	Name  string  // for Prometheus, without the ending _total; empty: it is not for Prometheus
	Help  string  // a sentence
	Total bool    // it only rises while the program runs
	Label string  // what tells several of one Name apart; empty if there is one
	Of    string  // which of them it is
	Value float64 // in seconds, bytes, or a number of things
	Mesos string  // the name in Mesos' /metrics/snapshot; empty: it is not there

	Labels map[string]string // instead of Label and Of, where there are several

	Histogram *Histogram // if not nil, the Figure is this instead of Value
}

// A Histogram is a distribution that was counted elsewhere.
type Histogram struct {
	AtMost map[float64]uint64 // by upper bound, how many values do not exceed it
	Count  uint64
	Sum    float64
}

// A Source is a handler whose figures belong in the metrics of the master that serves it.
type Source interface{ Figures() []Figure }

// Of returns the figures of a handler that is a Source, and else none.
func Of(h http.Handler) []Figure {
	if source, is := h.(Source); is {
		return source.Figures()
	}
	return nil
}

// WithFigures returns a handler that is a Source.
func WithFigures(h http.Handler, figures func() []Figure) http.Handler {
	return &sourceHandler{h, figures}
}

// WithoutFigures undoes WithFigures or WithPart, and returns any other handler as it is.
func WithoutFigures(h http.Handler) http.Handler {
	switch h := h.(type) {
	case *sourceHandler:
		return h.Handler
	case *partHandler:
		return h.Handler
	}
	return h
}

type sourceHandler struct {
	http.Handler
	figures func() []Figure
}

func (s *sourceHandler) Figures() []Figure { return s.figures() }

// Start says since when a master or a slave runs: whose is "master" or "slave".
func Start(whose string, at time.Time) []Figure {
	return []Figure{
		{Name: "meros_" + whose + "_start_time_seconds", Help: "When it was made, in seconds since 1970.", Value: float64(at.UnixMilli()) / 1000},
		{Mesos: whose + "/uptime_secs", Value: time.Since(at).Seconds()},
	}
}

// One is 1 for true: a Figure that says whether something is so.
func One(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// list is a prometheus.Collector of what is so now.
type list []Figure

// Describe says nothing: what there is shows when it is collected.
func (list) Describe(chan<- *prometheus.Desc) {}

func (l list) Collect(out chan<- prometheus.Metric) {
	for _, f := range l {
		if f.Name == "" {
			continue
		}
		name, kind := f.Name, prometheus.GaugeValue
		if f.Total {
			name, kind = name+"_total", prometheus.CounterValue
		}
		var labels, values []string
		if f.Label != "" {
			labels, values = []string{f.Label}, []string{f.Of}
		}
		desc := prometheus.NewDesc(name, f.Help, labels, f.Labels)
		if h := f.Histogram; h != nil {
			out <- prometheus.MustNewConstHistogram(desc, h.Count, h.Sum, h.AtMost, values...)
			continue
		}
		out <- prometheus.MustNewConstMetric(desc, kind, f.Value, values...)
	}
}

// A Set is what one master or slave measures all the time. It is safe for concurrent use.
type Set struct{ process, timers *prometheus.Registry }

// NewSet returns a Set that has the figures of the process and of Go.
func NewSet() *Set {
	s := &Set{process: prometheus.NewRegistry(), timers: prometheus.NewRegistry()}
	s.process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s
}

// A Timer knows how long something has taken, each time.
type Timer struct {
	h     prometheus.Histogram
	last  atomic.Int64
	times atomic.Uint64
}

// NewTimer adds a Timer. Its name ends in _seconds. It tells apart what takes from 10 µs to 40 s, by factors of four.
func (s *Set) NewTimer(name, help string) *Timer {
	t := &Timer{h: prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(10e-6, 4, 12)})}
	s.timers.MustRegister(t.h)
	return t
}

// Took is told each time. It costs some ten nanoseconds.
func (t *Timer) Took(d time.Duration) {
	t.h.Observe(d.Seconds())
	t.last.Store(int64(d))
	t.times.Add(1)
}

// Times returns how often it was, and Last how long it took the last time: Mesos has figures of both.
func (t *Timer) Times() uint64 { return t.times.Load() }

// Last is zero before the first time.
func (t *Timer) Last() time.Duration { return time.Duration(t.last.Load()) }

// Write answers with the figures, and with those of the Set if there is one, in the form that the request asks for.
func Write(w http.ResponseWriter, r *http.Request, s *Set, figures []Figure) {
	var measured prometheus.Gatherers
	if s != nil {
		measured = prometheus.Gatherers{s.process, s.timers}
	}
	write(w, r, measured, figures)
}

func write(w http.ResponseWriter, r *http.Request, measured prometheus.Gatherers, figures []Figure) {
	now := prometheus.NewRegistry()
	now.MustRegister(list(figures))
	promhttp.HandlerFor(append(measured, now), promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// WriteMesos answers with the figures that Mesos has, in one flat JSON object.
func WriteMesos(w http.ResponseWriter, figures []Figure) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(OfMesos(figures))
}

// OfMesos are the figures that Mesos has a name for, by that name, and those of the machine.
func OfMesos(figures []Figure) map[string]float64 {
	out := map[string]float64{}
	for _, f := range append(figures, system()...) {
		if f.Mesos != "" {
			out[f.Mesos] = f.Value
		}
	}
	return out
}
