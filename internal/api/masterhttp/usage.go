package masterhttp

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/usage"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// usage reports the use of the caller's roles by day, as JSON or CSV.
func (h *handler) usage(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
	params := r.URL.Query()
	q, err := usage.ParseQuery(params, v.Summary().At)
	if err != nil {
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, err.Error()))
		return
	}
	first, last := q.First.Format(time.DateOnly), q.Last.Format(time.DateOnly)
	switch format := params.Get("format"); strings.ToLower(format) {
	case "", "json":
		reply(w, map[string]any{"since": first, "until": last, "usage": usage.Report(r.Context(), v, q)})
	case "csv":
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		w.Header().Set("Content-Disposition", `attachment; filename="usage-`+first+"-to-"+last+`.csv"`)
		_, _ = w.Write(usage.CSV(usage.Report(r.Context(), v, q))) // the client has gone
	default:
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("format %.40q: must be json or csv", format)))
	}
}
