package mesosjson

import (
	"net/http"
	"strings"
)

// Below lets what is only read be asked for as with Mesos: also below the name of the process, with the .json of long ago, or with a slash at the end.
func Below(process string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimSuffix(strings.TrimSuffix(r.URL.Path, "/"), ".json")
		if rest, below := strings.CutPrefix(path, process+"/"); below {
			path = "/" + rest
		}
		if reads := r.Method == http.MethodGet || r.Method == http.MethodHead; reads && path != "" && path != r.URL.Path {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = path, ""
		}
		next.ServeHTTP(w, r)
	})
}
