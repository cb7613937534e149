package slave

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/core/slavecore"
)

// instruments holds the slave's metrics other than its stats.
type instruments struct {
	set         *metrics.Set
	made        time.Time
	steps       atomic.Uint64
	busy, flush *metrics.Timer
	notes       metrics.Notes
	mu          sync.Mutex // serializes scrapes, because each makes the core visit every task
}

func newInstruments() *instruments {
	s := metrics.NewSet()
	return &instruments{set: s, made: time.Now(),
		busy: s.NewTimer("meros_slave_busy_seconds", "Time for which the core was busy with one event, or with up to 16 that had come together. "+
			"The sum rises by one a second when the slave can do no more."),
		flush: s.NewTimer("meros_slave_flush_seconds", "Time to write some checkpoints to the disk and to flush them."),
	}
}

// recordSteps records how long the loop took for some steps and their effects.
func (m *instruments) recordSteps(steps int, took time.Duration) {
	m.steps.Add(uint64(steps))
	m.busy.Took(took)
}

func (s *Slave) metrics(w http.ResponseWriter, r *http.Request) {
	metrics.Write(w, r, s.instruments.set, s.gatherMetrics(r.Context()))
}

// withMetrics lets an embedded node gather the slave's metrics from its handler.
func (s *Slave) withMetrics(handler http.Handler) http.Handler {
	return metrics.WithPart(handler, func(ctx context.Context) metrics.Part {
		return metrics.Part{Set: s.instruments.set, Figures: s.gatherMetrics(ctx)}
	})
}

func (s *Slave) metricsOfMesos(w http.ResponseWriter, r *http.Request) {
	metrics.WriteMesos(w, s.gatherMetrics(r.Context()))
}

// coreMetricsTimeout is how long a scrape waits for the core. After that, it omits the core's
// metrics.
const coreMetricsTimeout = time.Second

func (s *Slave) gatherMetrics(ctx context.Context) []metrics.Figure {
	m := s.instruments
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, coreMetricsTimeout)
	defer cancel()
	f, ok := askCore(ctx, s, (*slavecore.Core).Figures)
	out := []metrics.Figure{
		{Name: "meros_slave_registered", Help: "Whether a master has welcomed this slave and answers it: 1 or 0.", Value: metrics.One(f.Registered),
			Mesos: "slave/registered"},
		{Name: "meros_slave_events", Total: true, Help: "Events that the core has taken: messages, checkpoints, starts and ends, ticks.",
			Value: float64(m.steps.Load())},
		{Name: "meros_slave_containers_started", Total: true, Help: "Containers of tasks and executors that were started.", Value: float64(s.stats.started.Load())},
		{Name: "meros_slave_containers_ended", Total: true, Help: "Containers that have ended or could not be started.", Value: float64(s.stats.ended.Load())},
		{Name: "meros_slave_containers_failed", Total: true, Help: "Containers that could not be started.", Value: float64(s.stats.failed.Load()),
			Mesos: "slave/container_launch_errors"},
		{Name: "meros_slave_checkpoints", Total: true, Help: "Checkpoints that the core has asked for. Many share one flush.",
			Value: float64(s.stats.checkpoints.Load())},
	}
	out = append(out, m.notes.Figures("slave", nil)...)
	out = append(out, metrics.Start("slave", m.made)...)
	out = append(out, metrics.Certificate(s.cfg.TLS)...)
	out = append(out, useMetrics(s.sampler)...)
	if !ok {
		return out
	}
	out = append(out, []metrics.Figure{
		{Name: "meros_slave_events_waiting", Help: "Events that wait for the core.", Value: float64(s.loop.Waiting())},
		{Name: "meros_slave_frameworks", Help: "Frameworks that have tasks or executors here.", Value: float64(f.Frameworks), Mesos: "slave/frameworks_active"},
		{Name: "meros_slave_executors", Help: "Executors of frameworks that run or are about to.", Value: float64(f.Executors), Mesos: "slave/executors_running"},
		{Name: "meros_slave_updates_waiting", Help: "Tasks with updates that their frameworks have not acknowledged.", Value: float64(f.Waiting)},
	}...)
	out = append(out, metrics.Tasks("slave", f.Tasks[:], f.Ended[:])...)
	return append(out, metrics.Resources("slave", f.Total, f.Used, nil)...)
}
