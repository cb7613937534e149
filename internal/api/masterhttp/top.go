package masterhttp

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/offer"
)

// maxTopQueries bounds the requests for /top in flight, which may wait for a slave for seconds.
const maxTopQueries = 32

// top answers with what running tasks use.
func (h *handler) top(w http.ResponseWriter, r *http.Request) {
	q, err := topQuery(r)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	release, err := h.topQueries.Take(r.Context(), "queries of use", maxTopQueries)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		fail(w, http.StatusServiceUnavailable, err)
		return
	}
	defer release()
	result, err := h.s.CLI.Top(r.Context(), q)
	if err != nil {
		fail(w, statusOf(err), err)
		return
	}
	reply(w, result)
}

func topQuery(r *http.Request) (q top.Query, err error) {
	params := r.URL.Query()
	q.Limit, err = number(r, "limit", defaultLimit, top.MaxRows)
	refuse := func(name, allowed string) {
		err = offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("%s is %.80q (allowed: %s)", name, params.Get(name), allowed))
	}
	text := func(name string) string {
		if len(params.Get(name)) > offer.MaxText {
			refuse(name, fmt.Sprintf("up to %d bytes", offer.MaxText))
		}
		return params.Get(name)
	}
	choice := func(name string, allowed []string) string {
		value := cmp.Or(strings.ToLower(params.Get(name)), allowed[0])
		if !slices.Contains(allowed, value) {
			refuse(name, strings.Join(allowed, ", "))
		}
		return value
	}
	q.By = choice("by", top.Groupings())
	q.Sort = choice("sort", top.Orders())
	q.Filter = top.Filter{Framework: offer.FrameworkID(text("framework_id")), Slave: offer.SlaveID(text("slave_id")), Role: text("role"), Name: text("name")}
	q.App = text("app")
	ids := params["job"]
	ranks, badRanks := number(r, "ranks", 0, offer.MaxGangCount)
	switch {
	case ranks == 0:
	case len(ids) != 1 || len(ids[0]) > offer.MaxID:
		refuse("job", fmt.Sprintf("with ranks, one ID of up to %d bytes", offer.MaxID))
	default:
		ids = top.Ranks(ids[0], ranks)
	}
	q.Job = top.NewJob(ids)
	return q, cmp.Or(err, badRanks)
}
