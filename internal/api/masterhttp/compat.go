package masterhttp

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
)

// Route returns the path that a POST is served under. As in Mesos, the API paths match by prefix
// and may begin with /master. Access checks must use it too.
func Route(path string) string {
	short := strings.TrimPrefix(path, "/master")
	for _, api := range []string{SchedulerPath, OperatorPath} {
		if short == api || strings.HasPrefix(short, api+"/") {
			return api
		}
	}
	return path
}

func routed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path := Route(r.URL.Path); path != r.URL.Path {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = path, ""
		}
		next.ServeHTTP(w, r)
	})
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, bool) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		badBody(w, err, maxBody)
	}
	return body, err == nil
}

// form serves a form with an ID in the parameter idParameter and, unless list is empty, a JSON
// array in the parameter of that name.
func (h *handler) form(kind mesosv1.OperatorCall_Type, idParameter, idField, list string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // Mesos does not look at it
		if err := r.ParseForm(); err != nil {
			badBody(w, err, maxBody)
			return
		}
		fields := map[string]any{idField: map[string]string{"value": r.PostForm.Get(idParameter)}}
		for _, name := range []string{idParameter, list} {
			if name != "" && r.PostForm.Get(name) == "" {
				http.Error(w, name+": is missing from the form", http.StatusBadRequest)
				return
			}
		}
		if list != "" {
			fields[list] = json.RawMessage(r.PostForm.Get(list))
		}
		h.legacyCall(w, r, kind, fields)
	}
}

// legacyCall makes the operator call with these fields, so that both ways share every check.
func (h *handler) legacyCall(w http.ResponseWriter, r *http.Request, kind mesosv1.OperatorCall_Type, fields map[string]any) {
	body, err := json.Marshal(map[string]any{"type": kind.String(), strings.ToLower(kind.String()): fields})
	var call *mesosv1.OperatorCall
	var changes []message.Operate
	if err == nil {
		call, err = mesosv1.ReadOperatorCall(mesosv1.JSON, body)
	}
	if err == nil {
		changes, err = call.Changes()
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	h.change(w, r, kind, changes)
}

// readOnly has the first part of each path that is only ever read.
var readOnly = []string{"state", "state-summary", "slaves", "frameworks", "tasks", "roles", "flags", "health", "version", "redirect"}

// withMesosRouting serves the read-only endpoints as Mesos does: with any method, and under any
// longer path that no other route has.
func withMesosRouting(api *http.ServeMux, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := strings.TrimPrefix(r.URL.Path, "/master/")
		path = strings.TrimPrefix(path, "/")
		if first, _, _ := strings.Cut(path, "/"); slices.Contains(readOnly, first) {
			path = first
		} else if path != "metrics/snapshot" {
			next.ServeHTTP(w, r)
			return
		}
		plain := r.Clone(r.Context())
		plain.URL.Path, plain.URL.RawPath = "/"+strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/master/"), "/"), ""
		if _, pattern := api.Handler(plain); pattern == "" {
			plain.Method, plain.URL.Path = http.MethodGet, "/"+path
			r = plain
		}
		next.ServeHTTP(w, r)
	})
}
