package masterhttp

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
)

func (h *handler) maintenanceSchedule(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	reply(w, mesosv1.RawJSON(mesosv1.ScheduleOf(v.Schedule().Windows)))
}

func (h *handler) maintenanceStatus(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	reply(w, mesosv1.RawJSON(clusterStatus(v)))
}

// clusterStatus lists the scheduled machines, with the frameworks' answers for those still up.
func clusterStatus(v *mastercore.View) *mesosv1.ClusterStatus {
	answers := map[message.Machine][]*mesosv1.InverseOfferStatus{}
	for s, asked := range v.InverseOffers() {
		status := mesosv1.InverseOfferStatus_UNKNOWN
		if asked.Accepted {
			status = mesosv1.InverseOfferStatus_ACCEPT
		} else if asked.Answered {
			status = mesosv1.InverseOfferStatus_DECLINE
		}
		answers[s.Maintenance.Machine] = append(answers[s.Maintenance.Machine], &mesosv1.InverseOfferStatus{Status: &status,
			FrameworkId: &mesosv1.FrameworkID{Value: new(string(asked.Framework))}, Timestamp: mesosv1.TimeOf(asked.At)})
	}
	out, schedule := &mesosv1.ClusterStatus{}, v.Schedule()
	for _, window := range schedule.Windows {
		for _, m := range window.Machines {
			if slices.Contains(schedule.Down, m) {
				out.DownMachines = append(out.DownMachines, mesosv1.MachineOf(m))
			} else {
				out.DrainingMachines = append(out.DrainingMachines, &mesosv1.ClusterStatus_DrainingMachine{Id: mesosv1.MachineOf(m), Statuses: answers[m]})
			}
		}
	}
	return out
}

// bodyAs serves an endpoint whose body is the one field of an operator call.
func (h *handler) bodyAs(kind mesosv1.OperatorCall_Type, field string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, ok := readBody(w, r)
		switch {
		case !ok:
		case !json.Valid(body):
			http.Error(w, "body: is not JSON", http.StatusBadRequest)
		default:
			h.legacyCall(w, r, kind, map[string]any{field: json.RawMessage(body)})
		}
	}
}
