package mesosjson

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// MesosVersion is the version that masters and slaves report in compatibility mode.
const MesosVersion = "1.11.0"

var callbackName = regexp.MustCompile(`^[A-Za-z_$][\w$.]*$`) // a counted repeat is slow to compile

// WithJSONP wraps JSON answers in the function that the parameter jsonp names.
func WithJSONP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		callback := r.URL.Query().Get("jsonp")
		switch {
		case callback == "" || r.Method != http.MethodGet:
			next.ServeHTTP(w, r)
		case len(callback) > 128 || !callbackName.MatchString(callback):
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

// Unwrap lets a streaming handler flush and set deadlines.
func (w *jsonpWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
