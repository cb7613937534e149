package queue

import (
	"slices"
	"time"
)

// maxLead is how long the queue goes on taking outcomes while earlier ones are not stored. Each
// outcome can admit another job, and all those would start together when a stalled store recovers.
const maxLead = 100 * time.Millisecond

// An observation is an Observed that awaits its Persisted.
type observation struct {
	outcomes int
	position uint64    // up to which the journal must be written
	overdue  time.Time // from then on it holds back further outcomes
}

// TakesOutcomes reports whether the queue is ready for an Observed. Only a Step makes it ready again.
func (q *Queue) TakesOutcomes(now time.Time) bool {
	w := &q.journal
	if len(w.observed) == 0 {
		return true
	}
	refused := w.full || !w.retryAt.IsZero()
	return !refused && now.Before(w.observed[0].overdue)
}

// persistInOrder answers an Observed once its changes and all earlier ones are stored.
func (q *Queue) persistInOrder(outcomes int, changed bool) {
	w := &q.journal
	o := observation{outcomes: outcomes, overdue: q.clock.Add(q.limits.lead)}
	if changed {
		// Not the job's own position, which may precede that of the end which made room for it.
		o.position = w.urgent
	}

	for i := len(w.observed) - 1; i >= 0 && w.observed[i].overdue.After(o.overdue); i-- {
		w.observed[i].overdue = o.overdue // TakesOutcomes looks only at the first
	}
	w.observed = append(w.observed, o)
	q.reportPersisted()
}

// reportPersisted answers the observations that are stored, up to the first that is not.
func (q *Queue) reportPersisted() {
	w := &q.journal
	batches, outcomes := 0, 0
	for batches < len(w.observed) && w.observed[batches].position <= w.written {
		outcomes += w.observed[batches].outcomes
		batches++
	}
	if batches > 0 {
		w.observed = slices.Delete(w.observed, 0, batches)
		q.effect(Persisted{Outcomes: outcomes})
	}
}
