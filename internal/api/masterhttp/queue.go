package masterhttp

import (
	"cmp"
	"math"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type demandJSON struct {
	ID            offer.DemandID             `json:"id"`
	Framework     offer.FrameworkID          `json:"framework_id"`
	FrameworkName string                     `json:"framework_name"`
	Role          string                     `json:"role"`
	State         offer.DemandState          `json:"state"`
	Position      int                        `json:"position,omitempty"`
	Gang          bool                       `json:"gang"`
	Priority      int                        `json:"priority"`
	Since         time.Time                  `json:"since"`
	Waiting       int                        `json:"waiting_units"`
	Needs         map[string]resource.Scalar `json:"needs"`
	Lacks         map[string]resource.Scalar `json:"lacks"`
	Start         time.Time                  `json:"planned_start,omitzero"`
	Slaves        []offer.SlaveID            `json:"planned_slaves,omitempty"`
	Victims       []victimJSON               `json:"victims,omitempty"`
	HoldsQuota    bool                       `json:"holds_quota,omitempty"`
	Message       string                     `json:"message"`
}

type victimJSON struct {
	Framework offer.FrameworkID `json:"framework_id"`
	Task      offer.TaskID      `json:"task_id"`
	Slave     offer.SlaveID     `json:"slave_id"`
}

// queue lists one page of the demands in queue order. The total counts all that match the filters.
func (h *handler) queue(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
	limit, err := number(r, "limit", defaultLimit, maxLimit)
	offset, errOffset := number(r, "offset", 0, math.MaxInt32)
	if err := cmp.Or(err, errOffset); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	framework, role := offer.FrameworkID(r.URL.Query().Get("framework")), r.URL.Query().Get("role")
	page, total := []demandJSON{}, 0
	for _, d := range v.Queue() {
		inRole := role == "" || d.Role == role || resource.IsDescendant(d.Role, role)
		if framework != "" && d.Framework != framework || !inRole {
			continue
		}
		total++
		if total <= offset || len(page) == limit {
			continue
		}
		out := demandJSON{ID: d.ID, Framework: d.Framework, FrameworkName: d.FrameworkName, Role: d.Role, State: d.State, Position: d.Position,
			Gang: d.Gang, Priority: d.Priority, Since: d.Since.UTC(), Waiting: d.Waiting, Needs: quantities(d.Needs), Lacks: quantities(d.Lacks),
			Start: d.Start.UTC(), Slaves: d.Slaves, HoldsQuota: d.HoldsQuota, Message: d.Message}
		for _, victim := range d.Victims {
			out.Victims = append(out.Victims, victimJSON(victim))
		}
		page = append(page, out)
	}
	reply(w, map[string]any{"demands": page, "total": total})
}

func quantities(q resource.Quantities) map[string]resource.Scalar {
	out := map[string]resource.Scalar{}
	for _, x := range q {
		out[x.Name] = x.Amount
	}
	return out
}
