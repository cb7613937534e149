package master

import (
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/metrics"
)

// instruments holds a master's own metrics, across all its epochs.
type instruments struct {
	set                      *metrics.Set
	steps, slow, uncommitted atomic.Uint64
	busy, commit, allocation *metrics.Timer
	longestBusy              atomic.Int64 // in nanoseconds
	events                   metrics.Notes
}

func newInstruments() *instruments {
	s := metrics.NewSet()
	return &instruments{set: s,
		busy: s.NewTimer("meros_master_busy_seconds", "Time that the core spent on one batch of up to 16 events. "+
			"The sum rises by one each second when the master is saturated."),
		commit:     s.NewTimer("meros_master_registry_commit_seconds", "Time until a registry write was committed by a majority of masters, or failed."),
		allocation: s.NewTimer("meros_master_allocation_seconds", "Time of one allocation run, including sending the offers."),
	}
}

// recordBusy records the time of a batch of steps and their effects.
func (ep *epoch) recordBusy(steps int, took time.Duration) {
	c := ep.m.instruments
	c.steps.Add(uint64(steps))
	c.busy.Took(took)
	if int64(took) > c.longestBusy.Load() {
		c.longestBusy.Store(int64(took))
	}
	if n := ep.core.Allocations(); n != ep.timedAllocations {
		ep.timedAllocations = n
		c.allocation.Took(took)
	}
}

// committed records the result of one registry entry.
func (m *instruments) committed(took time.Duration, err error) {
	if err != nil {
		m.uncommitted.Add(1)
	}
	m.commit.Took(took)
}

// figures returns the metrics that leaders and followers both have.
func (m *Master) figures() []metrics.Figure {
	ep, waiting := m.current.Load(), 0
	if ep != nil {
		waiting = ep.loop.Waiting()
	}
	m.mu.Lock()
	conns := len(m.conns)
	m.mu.Unlock()
	c := m.instruments
	out := []metrics.Figure{
		{Name: "meros_master_leading", Help: "1 if this master is the leader, else 0.", Value: metrics.One(ep != nil), Mesos: "master/elected"},
		{Name: "meros_master_connections", Help: "Open connections of slaves, frameworks and operators.", Value: float64(conns)},
		{Name: "meros_master_connections_accepted", Total: true, Help: "Accepted connections of slaves, frameworks and operators.", Value: float64(m.accepted.Load())},
		{Name: "meros_master_connections_slow", Total: true, Help: "Connections that were closed because the peer read too slowly.",
			Value: float64(c.slow.Load())},
		{Name: "meros_master_events", Total: true, Help: "Events that the core has processed: messages, commits and ticks.", Value: float64(c.steps.Load())},
		{Name: "meros_master_events_waiting", Help: "Events that wait for the core.", Value: float64(waiting), Mesos: "master/event_queue_messages"},
		{Name: "meros_master_busy_longest_seconds", Help: "Longest time that the core has spent on one batch of events since this master started.",
			Value: time.Duration(c.longestBusy.Load()).Seconds()},
		{Name: "meros_master_registry_failed", Total: true, Help: "Registry writes that failed or whose outcome is unknown.",
			Value: float64(c.uncommitted.Load())},
		{Mesos: "registrar/state_store_ms", Value: 1000 * c.commit.Last().Seconds()},
		{Mesos: "allocator/mesos/allocation_runs", Value: float64(c.allocation.Times())},
		{Mesos: "allocator/mesos/allocation_run_ms", Value: 1000 * c.allocation.Last().Seconds()},
	}
	out = append(out, c.events.Figures("master", map[string]string{"slave admitted": "master/slave_registrations", "slave registered": "master/slave_reregistrations",
		"slave removed": "master/slave_removals", "slave unreachable": "master/slave_unreachable_completed"})...)
	out = append(out, m.limits.Figures(ep != nil)...)
	out = append(out, m.backups.Figures()...)
	out = append(out, metrics.Of(m.batch)...)
	out = append(out, m.serviceFigures()...)
	out = append(out, metrics.Certificate(m.cfg.TLS)...)
	return append(out, metrics.Start("master", m.made)...)
}
