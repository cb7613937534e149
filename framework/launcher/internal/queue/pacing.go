package queue

import "time"

// pacedMemory is how long after the last wait submissions still count as paced.
const pacedMemory = 30 * time.Second

// maxDelay is the longest delay of one request, in units of KeepAtLeast.
const maxDelay = 2

// pacing slows submissions while records that may not expire yet take more than their room. Stopping
// them until the oldest expire would let callers alternate between a burst and a freeze.
type pacing struct {
	since    time.Time // from when the first throttled request's delay counts
	lastWait time.Time // zero while no Paced is in force
}

// Paced says that submissions have begun to wait, or have not had to for a while.
type Paced struct{ Active bool }

func (Paced) effect() {}

func (q *Queue) overloaded() bool { return q.retention.spared.bytes > q.cfg.KeepBytes }

// crowdedByYoung reports whether memory is short only until ended jobs reach KeepAtLeast.
func (q *Queue) crowdedByYoung() bool {
	return !q.retention.evictAt.IsZero() && q.ledger.lastingBytes() < q.ledger.bytesAt(evictMark)
}

// paceDue is when the first throttled request has its turn; zero if there is none.
func (q *Queue) paceDue() time.Time {
	if len(q.requests.throttled) == 0 {
		return time.Time{}
	}
	if !q.overloaded() && !q.crowdedByYoung() {
		return q.clock
	}
	items := q.requests.throttled[0].items
	delay := min(max(q.unreadDelay(len(items)), q.memoryDelay(items)), maxDelay)
	return q.requests.pacing.since.Add(time.Duration(delay * float64(q.cfg.KeepAtLeast)))
}

// unreadDelay is in units of KeepAtLeast. At the limit, jobs enter as fast as spared records expire on
// average. Beyond it they enter more slowly.
func (q *Queue) unreadDelay(jobs int) float64 {
	if !q.overloaded() {
		return 0
	}
	spared := &q.retention.spared
	excess := float64(spared.bytes) / float64(q.cfg.KeepBytes)
	return float64(jobs) / float64(spared.count) * excess * excess
}

// memoryDelay is in units of KeepAtLeast too. Jobs enter at the rate at which their records fill the
// room below submitMark in that time. After a burst, the rest has to last until the next eviction.
func (q *Queue) memoryDelay(items []item) float64 {
	if !q.crowdedByYoung() {
		return 0
	}
	free := q.ledger.roomToSubmit()
	if free <= q.newFootprint(items) {
		return maxDelay
	}
	endedJobs := max(q.index.all.count(allStates&^openStates), 1)
	bytes := float64(len(items)) * float64(q.ledger.account.ended()) / float64(endedJobs)
	steady := bytes / float64(q.ledger.bytesAt(submitMark)-q.ledger.lastingBytes())
	untilEviction := float64(q.retention.evictAt.Sub(q.clock)) / float64(max(q.cfg.KeepAtLeast, 1))
	return max(steady, min(bytes/float64(free), 1)*untilEviction)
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
