package httpguard

import (
	"log/slog"
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

// LogDeletion records who has deleted something, also where no audit log is kept. It leaves the
// query out, which may hold credentials.
func LogDeletion(log *slog.Logger, r *http.Request, details ...any) {
	caller, _ := access.PrincipalFrom(r.Context())
	request := []any{"request", r.Method + " " + r.URL.EscapedPath(), "caller", caller.String(), "remote", r.RemoteAddr}
	log.Info("deleted on request", append(request, details...)...)
}

// LogDeletions calls LogDeletion for each DELETE that next answers with success, except dry runs.
func LogDeletions(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodDelete || dryRunParameter(r.URL.RawQuery) != "" {
			next.ServeHTTP(w, r)
			return
		}
		answer := &statusWriter{ResponseWriter: w}
		next.ServeHTTP(answer, r)
		if answer.status < http.StatusMultipleChoices {
			LogDeletion(log, r)
		}
	})
}

type statusWriter struct {
	http.ResponseWriter
	status int // zero for the implicit 200
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
