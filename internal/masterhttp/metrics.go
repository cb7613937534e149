package masterhttp

import (
	"net/http"

	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/metrics"
)

func (h *handler) metrics(w http.ResponseWriter, r *http.Request) {
	metrics.Write(w, r, h.s.Measured, h.figures(r))
}

func (h *handler) metricsOfMesos(w http.ResponseWriter, r *http.Request) {
	metrics.WriteMesos(w, h.figures(r))
}

// figures are those of the cluster, which only the leader has: added up over all masters, they count everything once.
func (h *handler) figures(r *http.Request) []metrics.Figure {
	out := h.s.Figures()
	if v := h.s.View(r.Context()); v != nil {
		out = append(out, figuresOf(v)...)
	}
	return out
}

func figuresOf(v *mastercore.View) []metrics.Figure {
	f := v.Figures()
	out := []metrics.Figure{
		{Name: "meros_master_reign", Help: "Number of this reign. Each new leader begins the next.", Value: float64(f.Reign)},
		{Name: "meros_master_slaves_deactivated", Help: "Slaves that are connected and get no offers made of them, by order of an operator.",
			Value: float64(f.Deactivated), Mesos: "master/slaves_inactive"},
		{Name: "meros_master_slaves_silent", Help: "Slaves that are not connected, or have not answered lately, and are not given up yet.",
			Value: float64(f.Silent)},
		{Name: "meros_master_brake", Help: "Whether silent slaves are not given up because there are too many of them: 1 or 0.", Value: metrics.One(f.Brake)},
		{Name: "meros_master_quota_held", Help: "Whether roles with a quota wait for slaves to come back to a new leader: 1 or 0.",
			Value: metrics.One(f.QuotaHeld)},
		{Name: "meros_master_offers", Help: "Offers that frameworks have not answered.", Value: float64(f.Offers), Mesos: "master/outstanding_offers"},
		{Name: "meros_master_offers_made", Total: true, Help: "Offers made in this reign.", Value: float64(f.Made)},
		{Name: "meros_master_offers_accepted", Total: true, Help: "Offers of this reign that were accepted.", Value: float64(f.Accepted)},
		{Name: "meros_master_offers_declined", Total: true, Help: "Offers of this reign that were declined.", Value: float64(f.Declined)},
		{Name: "meros_master_offers_rescinded", Total: true, Help: "Offers of this reign that were taken back, or were not answered in time.",
			Value: float64(f.Rescinded)},
		{Name: "meros_master_demands", Help: "Demands in the queue.", Value: float64(f.Demands)},
		{Name: "meros_master_demand_units_waiting", Help: "Units of demands that are not granted yet.", Value: float64(f.WaitingUnits)},
		{Name: "meros_master_grants", Total: true, Help: "Offers that this leader made for demands.", Value: float64(f.Grants)},
		{Name: "meros_master_demands_served", Total: true, Help: "Demands that were accepted in full under this leader.", Value: float64(f.DemandsServed)},
		{Name: "meros_master_demand_wait_seconds", Total: true, Help: "Total time that the served demands waited.", Value: f.DemandWaitSeconds},
		{Name: "meros_master_preemptions", Total: true, Help: "Tasks that this leader preempted.", Value: float64(f.Preemptions)},
		{Name: "meros_master_tasks_untold", Help: "Tasks that have ended, and whose frameworks have not acknowledged it.", Value: float64(f.Untold)},
		{Mesos: "master/slaves_active", Value: float64(f.Slaves[mastercore.SlaveConnected] - f.Deactivated)},
	}
	for _, s := range []mastercore.SlaveState{mastercore.SlaveConnected, mastercore.SlaveDisconnected, mastercore.SlaveRecovering,
		mastercore.SlaveUnreachable, mastercore.SlaveGone} {
		out = append(out, metrics.Figure{Name: "meros_master_slaves", Help: "Slaves on record.", Label: "state", Of: string(s), Value: float64(f.Slaves[s]),
			Mesos: "master/slaves_" + string(s)})
	}
	for _, s := range []struct {
		state string
		n     int
	}{{"connected", f.Connected}, {"disconnected", f.Away}} {
		out = append(out, metrics.Figure{Name: "meros_master_frameworks", Help: "Frameworks that are not over.", Label: "state", Of: s.state, Value: float64(s.n),
			Mesos: "master/frameworks_" + s.state})
	}
	out = append(out, metrics.Figure{Mesos: "master/frameworks_active", Value: float64(f.Connected)})
	out = append(out, metrics.Tasks("master", f.Tasks[:], f.Ended[:])...)
	return append(out, metrics.Resources("master", f.Total, f.Used, f.Offered)...)
}
