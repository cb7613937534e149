package planner

import "time"

// seniority is how long a demand has waited.
type seniority struct {
	since   moment // by the age that its framework states; may be negative
	arrived moment
	front   moment // since when it is among the first of its role; zero if it is not
}

// memo is the results that are cached for a demand; see invalidate.go.
type memo struct {
	failed    tryEpoch   // it did not fit
	searched  tryEpoch   // it got no plan
	passTried tryEpoch   // it could pass no plan
	feasible  shapeEpoch // it fits the empty cluster
	areaAt    shapeEpoch
	area      float64
}

// planRetry says when a demand may next look for each kind of plan, and why it has none.
type planRetry struct {
	planAfter  moment // no plan before
	holdAfter  moment // no hold before
	growAfter  moment // no plan for its role's share before
	aheadAfter moment // no plan ahead of a larger one before
	poolAfter  moment // until then it is assumed to have no slaves but those that others plan for

	// If planAfter is the pause after a failed search, openings is the epoch of that search, and a
	// further opening ends the pause from earlyAt on. Otherwise openings is zero.
	earlyAt  moment
	openings openingEpoch
	// blockedIn is the epoch in which blocked was set. A service may have ended since.
	blockedIn openingEpoch

	skipped  int32 // ordinary plans that other roles got while it was the first of its own
	expired  uint8 // plans that ran out, up to maxDoublings
	blocked  bool  // by services, as of the last search
	heldBack bool  // by another hold, as of the last search
}

// due reports whether the pause before the next plan is over, or an opening has cut it short.
func (r *planRetry) due(now moment, openings openingEpoch) bool {
	opened := r.openings != 0 && r.openings != openings
	return r.planAfter <= now || opened && r.earlyAt <= now
}

// rest returns the pause that follows if the demand's next plan expires.
func (r *planRetry) rest() time.Duration { return backoff(minHold, int(r.expired), maxRest) }

// planExpired keeps the demand from plans and holds until some time, whatever opens meanwhile.
func (r *planRetry) planExpired(until moment) {
	r.expired = min(r.expired+1, maxDoublings)
	r.planAfter = until
	r.holdAfter = until
	r.openings = 0
}

// requestChanged forgets the failed searches. The rest after an expired plan stays.
func (r *planRetry) requestChanged() {
	r.planAfter = min(r.planAfter, r.holdAfter)
	r.poolAfter = 0
	r.blocked = false
}

// victimRetry says when a demand may next search for victims.
type victimRetry struct {
	at       moment // no search before
	budgeted moment // since when disruption budgets keep it from its role's guarantee
	failures int    // in a row, up to maxDoublings
	holder   Holder // as of the last search

	owedUnits int              // that have waited since holder.Since
	earlyAt   moment           // from when free room ends the pause of a demand that waits for slow victims
	cutShort  bool             // a bound has kept the last search from some victims
	resumeAt  map[claim]uint32 // see sweep.next; looked up
}

// swept records how far a failed search has come.
func (r *victimRetry) swept(c claim, s *sweep) {
	r.cutShort = r.cutShort || s.cutShort
	if s.next == 0 {
		delete(r.resumeAt, c)
		return
	}
	if r.resumeAt == nil {
		r.resumeAt = map[claim]uint32{}
	}
	r.resumeAt[c] = s.next
}

// failed schedules the next search for some time after earliest, with a doubling pause.
func (r *victimRetry) failed(earliest moment) {
	r.earlyAt = earliest
	r.at = nextMultiple(earliest, backoff(preemptRetry, r.failures, maxPreemptRetry))
	r.failures = min(r.failures+1, maxDoublings)
}

func (r *victimRetry) succeeded(now moment) {
	r.at = now + preemptRetry/10
	r.failures = 0
	r.earlyAt = now
}

// status is what a demand's Entry is made of, and when it was sent.
type status struct {
	supply   *supply   // nil if no pool has anything to say
	blockers *blockers // as of the last round, and shared; nil before the first
	sentAt   moment
	cause    cause
	unsent   bool // it is in report.unsent or report.held
}
