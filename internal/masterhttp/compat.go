package masterhttp

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	"github.com/meros-project/meros/internal/mesosv1"
	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer/resource"
)

// MesosVersion is the version that a master reports with Source.MesosCompat.
const MesosVersion = "1.11.0"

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

// addLegacyWrites adds the endpoints by which clients older than the operator API make changes.
func (h *handler) addLegacyWrites(mux *http.ServeMux) {
	add := func(method, path string, serve http.HandlerFunc) {
		mux.HandleFunc(method+" "+path, h.leading(serve))
		mux.HandleFunc(method+" /master"+path, h.leading(serve))
	}
	add("POST", "/teardown", h.form(mesosv1.OperatorCall_TEARDOWN, "frameworkId", "framework_id", ""))
	add("POST", "/reserve", h.form(mesosv1.OperatorCall_RESERVE_RESOURCES, "slaveId", "agent_id", "resources"))
	add("POST", "/unreserve", h.form(mesosv1.OperatorCall_UNRESERVE_RESOURCES, "slaveId", "agent_id", "resources"))
	add("POST", "/create-volumes", h.form(mesosv1.OperatorCall_CREATE_VOLUMES, "slaveId", "agent_id", "volumes"))
	add("POST", "/destroy-volumes", h.form(mesosv1.OperatorCall_DESTROY_VOLUMES, "slaveId", "agent_id", "volumes"))
	add("PUT", "/weights", func(w http.ResponseWriter, r *http.Request) {
		if body, ok := readBody(w, r); ok {
			h.legacyCall(w, r, mesosv1.OperatorCall_UPDATE_WEIGHTS, map[string]any{"weight_infos": json.RawMessage(body)})
		}
	})
	add("POST", "/quota", h.setQuota)
	add("DELETE", "/quota/{role...}", func(w http.ResponseWriter, r *http.Request) {
		h.change(w, r, mesosv1.OperatorCall_UPDATE_QUOTA, []message.Operate{{Verb: message.VerbSetQuota, Role: r.PathValue("role")}})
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

// setQuota sets the guarantee as the limit too, which is what this endpoint means in Mesos.
func (h *handler) setQuota(w http.ResponseWriter, r *http.Request) {
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	var request struct {
		Role      string
		Force     bool
		Guarantee resource.Resources
	}
	if err := json.Unmarshal(body, &request); err != nil {
		http.Error(w, "body: is not a quota request: "+err.Error(), http.StatusBadRequest)
		return
	}
	amounts := request.Guarantee.Quantities()
	if len(amounts) == 0 {
		http.Error(w, "guarantee: is empty (allowed: at least one scalar resource)", http.StatusBadRequest)
		return
	}
	h.change(w, r, mesosv1.OperatorCall_UPDATE_QUOTA,
		[]message.Operate{{Verb: message.VerbSetQuota, Role: request.Role, Force: request.Force, Guarantee: amounts, Limit: amounts}})
}

var callbackName = regexp.MustCompile(`^[A-Za-z_$][\w$.]{0,127}$`)

// withJSONP wraps JSON answers in the function that the parameter jsonp names.
func withJSONP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		callback := r.URL.Query().Get("jsonp")
		switch {
		case callback == "" || r.Method != http.MethodGet:
			next.ServeHTTP(w, r)
		case !callbackName.MatchString(callback):
			http.Error(w, fmt.Sprintf("jsonp %.60q: is not a function name (allowed: up to 128 letters, digits, '_', '$' and '.')", callback), http.StatusBadRequest)
		default:
			padded := &jsonpWriter{ResponseWriter: w, callback: callback}
			next.ServeHTTP(padded, r)
			if padded.wraps {
				_, _ = io.WriteString(w, ");")
			}
		}
	})
}

type jsonpWriter struct {
	http.ResponseWriter
	callback     string
	begun, wraps bool
}

func (w *jsonpWriter) WriteHeader(code int) {
	w.begun = true
	w.wraps = code == http.StatusOK && strings.HasPrefix(w.Header().Get("Content-Type"), "application/json")
	if w.wraps {
		w.Header().Set("Content-Type", "text/javascript")
	}
	w.ResponseWriter.WriteHeader(code)
	if w.wraps {
		_, _ = io.WriteString(w.ResponseWriter, w.callback+"(")
	}
}

func (w *jsonpWriter) Write(b []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}
