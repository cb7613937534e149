package masterhttp

import (
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/offer"
)

// reporters are the kinds of peer from which a new leader learns a route's answer.
type reporters uint8

const (
	fromSlaves reporters = 1 << iota
	fromFrameworks
	fromAll = fromSlaves | fromFrameworks
)

// awaited says what has not returned since the election. It is empty unless the caller wants to wait.
func (h *handler) awaited(r *http.Request, from reporters) string {
	if r.Header.Get(recovery.Header) == "" {
		return ""
	}
	v := h.s.Recovering(r.Context())
	if v == nil {
		return ""
	}
	sum := v.Summary()
	if from&fromSlaves != 0 && sum.Recovering > 0 {
		return fmt.Sprintf("%d of %d slaves", sum.Recovering, sum.Admitted)
	}
	if from&fromFrameworks == 0 || sum.Away == 0 {
		return ""
	}
	for f := range v.Frameworks() {
		if recovered(&f) {
			return "a framework" // the caller may have no right to its name
		}
	}
	return ""
}

// whenRecovered keeps a caller that wants to wait from an incomplete answer.
func (h *handler) whenRecovered(from reporters, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if awaited := h.awaited(r, from); awaited != "" {
			failRecovering(w, awaited)
			return
		}
		next(w, r)
	}
}

func failRecovering(w http.ResponseWriter, awaited string) {
	w.Header().Set(recovery.Header, "true")
	w.Header().Set("Retry-After", "1")
	fail(w, http.StatusServiceUnavailable, offer.Refuse(offer.ReasonNotLeader, "the new leader has not yet heard from "+awaited))
}
