package cronjudge

import (
	"slices"
	"time"
)

// maxLateness is how long a run of a Patient job may wait for room.
const maxLateness = 12 * time.Hour

// patientTarget judges a target of a job without an epsilon. A full cluster is no excuse for a miss, so
// the history must go on until there is room.
func (x *judge) patientTarget(j *job, s *Schedule, t time.Duration) {
	x.report.Targets++
	runs := j.of(t)
	miss := slices.IndexFunc(j.missed, func(m *Missed) bool { return m.Target == t })
	lostOnSlave := slices.ContainsFunc(j.rows, func(r *Row) bool { return r.Target == t && r.Outcome == Lost })

	switch {
	case len(runs) > 0:
		x.patientRun(j, s, runs[0])
	case miss >= 0:
		x.patientMiss(j, s, j.missed[miss])
	case !lostOnSlave:
		x.blame(RuleSilent, j, "nothing ran for its target at %ss, and no record says that it was missed", sec(t))
	}
}

func (x *judge) patientRun(j *job, s *Schedule, r *Run) {
	acrossRestore := slices.ContainsFunc(x.h.Faults, func(f Fault) bool {
		return f.Kind == Restored && r.Target < f.To && r.Began > f.To
	})
	// The usual minute of an outage's latest target begins when the cron is back.
	from := x.backAfter(r.Target, r.Target+s.Epsilon)
	piledUp := slices.ContainsFunc(j.runs, func(ahead *Run) bool {
		return ahead.Target < r.Target && ahead.Began > from+s.Epsilon+x.Resume
	})

	switch {
	case acrossRestore:
		x.blame(RuleStale, j, "its target at %ss was made up at %ss, after a restore", sec(r.Target), sec(r.Began))
	case r.Began > r.Target+maxLateness+x.Resume:
		x.blame(RuleLate, j, "its target at %ss ran at %ss, over 12 hours late", sec(r.Target), sec(r.Began))
	case piledUp:
		x.blame(RuleLate, j, "its target at %ss waited beside an earlier one, until %ss", sec(r.Target), sec(r.Began))
	default:
		x.report.Served++
	}
}

// backAfter returns the end of the last fault that struck between two moments, or else the first moment.
func (x *judge) backAfter(from, to time.Duration) time.Duration {
	back := from
	for _, f := range x.h.Faults {
		if f.From <= to {
			back = max(back, f.To)
		}
	}
	return back
}

func (x *judge) patientMiss(j *job, s *Schedule, m *Missed) {
	t := m.Target
	ofOutage := x.backAfter(t, t+s.Epsilon) >= t+s.Epsilon
	superseded := x.health.broken(m.At-x.Resume, m.At) && s.has(t+s.Every) && t+s.Every <= m.At
	ofRestore := slices.ContainsFunc(x.h.Faults, func(f Fault) bool {
		return f.Kind == Restored && f.From <= m.At && m.At <= f.To+x.Resume
	})
	blocked, aheadWaited := x.runAhead(j, s, m)

	quiet := superseded || blocked && !aheadWaited && !ofOutage && !ofRestore
	excused := quiet || blocked || ofRestore || m.At >= t+maxLateness
	switch {
	case !excused:
		x.blame(RuleLost, j, "its target at %ss was given up at %ss, though it could have waited", sec(t), sec(m.At))
	case !quiet && !m.Alarm:
		x.blame(RuleSilent, j, "its target at %ss was missed for lack of room or of the cron, without an alarm", sec(t))
	default:
		x.report.Missed++
	}
}

// runAhead reports whether an earlier target was in the way of a missed one, and whether that had
// waited for room.
func (x *judge) runAhead(j *job, s *Schedule, m *Missed) (blocked, waited bool) {
	for _, r := range j.runs {
		inTheWayUntil := r.Ended
		if s.Concurrent {
			inTheWayUntil = r.Began
		}
		if r.Target < m.Target && inTheWayUntil >= m.At-x.Known {
			blocked = true
			waited = waited || r.Began > r.Target+s.Epsilon+x.Known
		}
	}

	// An earlier target that never ran has waited until its first record. A restore may add another.
	decided := func(target time.Duration) bool {
		return len(j.of(target)) > 0 || slices.ContainsFunc(j.missed, func(o *Missed) bool { return o.Target == target && o.At <= m.At })
	}
	if slices.ContainsFunc(j.missed, func(o *Missed) bool { return o.Target < m.Target && !decided(o.Target) }) {
		return true, true
	}
	return blocked, waited
}
