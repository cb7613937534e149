package httpguard

import "net/http"

// The routes for a platform's probes. They need no credentials, and their answers have no body.
const (
	LivenessPath  = "/health"
	ReadinessPath = "/ready"
)

// IsProbe reports whether a request is for one of those routes.
func IsProbe(r *http.Request) bool { return r.URL.Path == LivenessPath || r.URL.Path == ReadinessPath }

// AnswerProbe answers 200 or 503.
func AnswerProbe(w http.ResponseWriter, ok bool) {
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// IsScrape reports whether a request is for the metrics of a master or a slave.
func IsScrape(r *http.Request) bool {
	return r.URL.Path == "/metrics" || r.URL.Path == "/metrics/snapshot"
}
