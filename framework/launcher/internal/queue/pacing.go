package queue

import "time"

// pacedMemory is how long after the last wait submissions still count as paced.
const pacedMemory = 30 * time.Second

// pacing slows submissions while unread results take more than their room. Stopping them until the
// oldest results expire would let callers alternate between a burst and a freeze.
type pacing struct {
	since    time.Time // from when the first throttled request's delay counts
	lastWait time.Time // zero while no Paced is in force
}

// Paced says that submissions have begun to wait, or have not had to for a while.
type Paced struct{ Active bool }

func (Paced) effect() {}

func (q *Queue) overloaded() bool { return q.retention.spared.bytes > q.cfg.KeepBytes }

// paceDue is when the first throttled request has its turn; zero if there is none. At the limit, jobs
// enter as fast as spared records expire on average. Beyond it they enter more slowly.
func (q *Queue) paceDue() time.Time {
	if len(q.requests.throttled) == 0 {
		return time.Time{}
	}
	spared := &q.retention.spared
	if !q.overloaded() {
		return q.clock
	}
	excess := float64(spared.bytes) / float64(q.cfg.KeepBytes)
	share := float64(len(q.requests.throttled[0].items)) / float64(spared.count)
	return q.requests.pacing.since.Add(time.Duration(min(share*excess*excess, 2) * float64(q.cfg.KeepAtLeast)))
}

// throttle lines a request up.
func (q *Queue) throttle(r *Request) {
	rs := &q.requests
	if len(rs.throttled) == 0 {
		rs.pacing.since = q.clock
	}
	if rs.pacing.lastWait.IsZero() {
		q.effect(Paced{Active: true})
	}
	rs.pacing.lastWait = q.clock
	rs.throttled = append(rs.throttled, r)
	for i := range r.items {
		rs.throttledIDs[r.items[i].ID()]++
	}
}

// takeTurn reports whether the first throttled request may be served now.
func (q *Queue) takeTurn() bool {
	due := q.paceDue()
	if !q.passed(due) {
		return false
	}
	q.requests.pacing = pacing{since: due, lastWait: q.clock}
	return true
}

// endPacing runs with each sweep.
func (q *Queue) endPacing() {
	p := &q.requests.pacing
	if !p.lastWait.IsZero() && len(q.requests.throttled) == 0 && q.clock.Sub(p.lastWait) >= pacedMemory {
		p.lastWait = time.Time{}
		q.effect(Paced{})
	}
}
