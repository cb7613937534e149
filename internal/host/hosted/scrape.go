package hosted

import "net/http"

// An OwnAPI is the HTTP handler of one of Meros' own frameworks. Its paths for metrics and /ping serve
// nothing else, which is not known of a program's handler, even if that wraps an OwnAPI.
type OwnAPI struct{ http.Handler }

// IsScrape reports whether a request to a node is for the metrics of the named framework.
func IsScrape(r *http.Request, name string) bool {
	metrics := "/service/" + name + "/metrics"
	isMetrics := r.URL.Path == metrics || r.URL.Path == metrics+"/prometheus"
	return r.Method == http.MethodGet && isMetrics && r.URL.RawPath == ""
}
