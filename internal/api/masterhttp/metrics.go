package masterhttp

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
)

func (h *handler) metrics(w http.ResponseWriter, r *http.Request) {
	metrics.Write(w, r, h.s.Measured, h.s.AllFigures(r.Context()))
}

// AllFigures includes the cluster's metrics only on the leader, so that a sum over all masters counts
// everything once.
func (s *Source) AllFigures(ctx context.Context) []metrics.Figure {
	out := s.Figures()
	v := s.View(ctx)
	if counted := s.Problems.Counted; counted != nil {
		out = append(out, problemsByCode(counted(v))...)
	}
	if v != nil {
		out = append(out, figuresOf(new(v.Figures()))...)
	}
	return out
}

// problemFigures counts kinds that frameworks make up as "other", to bound the label's values.
func problemFigures(byKind map[string]int) (out []metrics.Figure) {
	add := func(kind string, n int) {
		out = append(out, metrics.Figure{Name: "meros_master_problems", Label: "kind", Of: kind, Value: float64(n),
			Help: "Problems that frameworks report, as meros status lists them. Those of kind slave are avoided slaves."})
	}
	other := 0
	for _, n := range byKind {
		other += n
	}
	for _, kind := range []string{"service", "deployment", "job", "slave"} {
		add(kind, byKind[kind])
		other -= byKind[kind]
	}
	add("other", other)
	return out
}

func figuresOf(f *mastercore.Figures) []metrics.Figure {
	out := []metrics.Figure{
		{Name: "meros_master_reign", Help: "Leader epoch (reign). It grows with each election.", Value: float64(f.Reign)},
		{Name: "meros_master_slaves_deactivated", Help: "Connected slaves that are deactivated, draining or down for maintenance.",
			Value: float64(f.Deactivated), Mesos: "master/slaves_inactive"},
		{Name: "meros_master_slaves_silent", Help: "Slaves that are disconnected or miss pings, and are not marked unreachable yet.",
			Value: float64(f.Silent)},
		{Name: "meros_master_brake", Help: "1 while so many slaves are silent that none is marked unreachable, else 0.", Value: metrics.One(f.Brake)},
		{Name: "meros_master_quota_held", Help: "1 while roles with a quota wait for slaves to re-register after a failover, else 0.",
			Value: metrics.One(f.QuotaHeld)},
		{Name: "meros_master_offers", Help: "Offers that frameworks have not answered.", Value: float64(f.Offers), Mesos: "master/outstanding_offers"},
		{Name: "meros_master_offers_made", Total: true, Help: "Offers that this leader made.", Value: float64(f.Made)},
		{Name: "meros_master_offers_accepted", Total: true, Help: "Offers of this leader that were accepted.", Value: float64(f.Accepted)},
		{Name: "meros_master_offers_declined", Total: true, Help: "Offers of this leader that were declined.", Value: float64(f.Declined)},
		{Name: "meros_master_offers_rescinded", Total: true, Help: "Offers of this leader that were rescinded or timed out.",
			Value: float64(f.Rescinded)},
		{Name: "meros_master_demands", Help: "Demands in the queue.", Value: float64(f.Demands)},
		{Name: "meros_master_demand_units_waiting", Help: "Units of demands that are not granted yet.", Value: float64(f.WaitingUnits)},
		{Name: "meros_master_grants", Total: true, Help: "Offers that this leader made for demands.", Value: float64(f.Grants)},
		{Name: "meros_master_demands_served", Total: true, Help: "Demands that were accepted in full under this leader.", Value: float64(f.DemandsServed)},
		{Name: "meros_master_demand_wait_seconds", Total: true, Help: "Total time that the served demands waited.", Value: f.DemandWaitSeconds},
		{Name: "meros_master_preemptions", Total: true, Help: "Tasks that this leader preempted.", Value: float64(f.Preemptions)},
		{Name: "meros_master_tasks_untold", Help: "Tasks whose terminal status is not acknowledged yet.", Value: float64(f.Untold)},
		{Mesos: "master/slaves_active", Value: float64(f.Slaves[mastercore.SlaveConnected] - f.Deactivated)},
	}
	for _, s := range []mastercore.SlaveState{mastercore.SlaveConnected, mastercore.SlaveDisconnected, mastercore.SlaveRecovering,
		mastercore.SlaveUnreachable, mastercore.SlaveGone} {
		out = append(out, metrics.Figure{Name: "meros_master_slaves", Help: "Slaves in the registry.", Label: "state", Of: string(s), Value: float64(f.Slaves[s]),
			Mesos: "master/slaves_" + string(s)})
	}
	for _, s := range []struct {
		state string
		n     int
	}{{"connected", f.Connected}, {"disconnected", f.Away}} {
		out = append(out, metrics.Figure{Name: "meros_master_frameworks", Help: "Frameworks that are not completed.", Label: "state", Of: s.state, Value: float64(s.n),
			Mesos: "master/frameworks_" + s.state})
	}
	out = append(out, metrics.Figure{Mesos: "master/frameworks_active", Value: float64(f.Connected)})
	out = append(out, lendingFigures(f.Lending)...)
	out = append(out, problemFigures(f.Problems)...)
	out = append(out, metrics.Tasks("master", f.Tasks[:], f.Ended[:])...)
	return append(out, metrics.Resources("master", f.Total, f.Used, f.Offered)...)
}

func lendingFigures(l mastercore.Lending) []metrics.Figure {
	return []metrics.Figure{
		{Name: "meros_master_slaves_lending", Help: "Slaves that lend what their tasks leave idle.", Value: float64(l.Slaves)},
		{Name: "meros_master_cpus_spare", Help: "Processors that slaves can lend, borrowed ones included.", Value: l.Spare.CPUs.Float()},
		{Name: "meros_master_cpus_borrowed", Help: "Processors that tasks have borrowed.", Value: l.Borrowed.CPUs.Float()},
		{Name: "meros_master_memory_spare_bytes", Help: "Memory that slaves can lend, borrowed memory included.", Value: float64(message.BytesOf(l.Spare.Mem))},
		{Name: "meros_master_memory_borrowed_bytes", Help: "Memory that tasks have borrowed.", Value: float64(message.BytesOf(l.Borrowed.Mem))},
		{Name: "meros_master_evictions", Total: true, Help: "Borrowers that were evicted under this leader.", Value: float64(l.Evicted)},
	}
}
