package cronjudge

import (
	"slices"
	"strings"
	"time"
)

// undeliveredLaunch is in the reason for a miss when the target was launched and its slave, back
// from a fault, did not have it.
const undeliveredLaunch = "the launch never reached"

// targets judges what a job had to do: the targets of each schedule in the time in which it was the job's for sure.
func (x *judge) targets(j *job) {
	seen := map[time.Duration]bool{}
	for _, o := range j.ops {
		if o.Kind != Put || len(o.Schedule.Parents) > 0 {
			continue
		}
		s := &o.Schedule
		for i, t := 0, s.From; i < s.Count && t+s.Epsilon+x.Resume <= x.h.Until; i, t = i+1, t+s.Every {
			now := j.certain(t-x.Known, t+s.Epsilon)
			if seen[t] || now == nil || !now.equal(s) {
				continue
			}
			seen[t] = true
			if s.Patient {
				x.patientTarget(j, s, t)
			} else {
				x.target(j, s, t)
			}
		}
	}
}

func (x *judge) target(j *job, s *Schedule, t time.Duration) {
	x.report.Targets++
	runs := j.of(t)
	inTime := slices.ContainsFunc(runs, func(r *Run) bool { return r.Began <= t+s.Epsilon+x.Clocks })
	records, undelivered := 0, false
	for _, m := range j.missed {
		if m.Target == t {
			records++
			undelivered = undelivered || strings.Contains(m.Why, undeliveredLaunch)
		}
	}
	free, busy := x.free(j, s, t)
	well := x.health.well(free, x.Well, "")
	told := slices.ContainsFunc(j.rows, func(r *Row) bool { return r.Target == t })
	// A launch that was on its way to a struck slave cannot be repeated elsewhere until its fate is
	// known. That excuses a target only if the cron did launch it, as far as the history can show.
	undelivered = undelivered || slices.ContainsFunc(j.strays, func(s Stray) bool { return s.Target == t })
	launched := told || undelivered || len(runs) > 0 || !x.h.Told || j.forgotten()
	struck := launched && x.health.struck(t, t+s.Epsilon)
	switch {
	case len(runs) == 0 && j.killed(t, t+s.Epsilon): // perhaps on its way to a slave
		return
	case records > 1:
		x.blame(RuleLiar, j, "there are %d records that its target at %ss was missed", records, sec(t))
	case records == 1 && len(runs) > 0:
		x.blame(RuleLiar, j, "its target at %ss is recorded as missed, but a run for it began on %s at %ss", sec(t), runs[0].Slave, sec(runs[0].Began))
	case inTime:
		x.report.Served++
	case well <= t+s.Epsilon && !struck:
		x.blame(RuleLost, j, "nothing ran for its target at %ss until %ss, though the cluster was well from %ss to %ss", sec(t), sec(t+s.Epsilon), sec(well-x.Well), sec(well))
	case x.tardy(j, s, t, well) && !struck:
		x.blame(RuleLost, j, "its target at %ss was not caught up with by %ss, though the cluster was well again", sec(t), sec(well))
	case records == 0 && len(runs) == 0 && !told && !j.forgotten():
		x.blame(RuleSilent, j, "nothing ran for its target at %ss, and no record says that it was missed", sec(t))
	case len(runs) == 0:
		x.report.Missed++
	}
	if len(runs) > 0 && !busy && !x.health.broken(t-x.Resume, runs[0].Began) {
		x.report.Late = append(x.report.Late, runs[0].Began-t)
	}
	if !busy && (len(runs) == 0 || runs[0].Began > t+x.Resume) {
		x.air(j, t)
	}
}

// tardy reports whether a target that could not run in time should have been caught up with when the cluster was well again: it is the last one
// before that.
func (x *judge) tardy(j *job, s *Schedule, t, well time.Duration) bool {
	return s.CatchUp && t+s.Every > well && well <= x.h.Until && j.certain(t, well) != nil &&
		!slices.ContainsFunc(j.of(t), func(r *Run) bool { return r.Began <= well+x.Clocks })
}

// free is when a target's run may begin: not before the cron can know that the run before has ended, if the two may not overlap. Busy says that
// this is later than the target.
func (x *judge) free(j *job, s *Schedule, t time.Duration) (at time.Duration, busy bool) {
	if s.Concurrent {
		return t, false
	}
	at = t
	for before := t - s.Every; s.Every > 0 && before >= s.From && before+s.Epsilon+x.Notice+x.Resume+x.Lease > t; before -= s.Every {
		ran := slices.ContainsFunc(j.of(before), func(r *Run) bool { return r.Began <= t }) // else it may be on its way to a slave that does not answer
		if !ran && x.health.struck(before, before+s.Epsilon) {
			// When others have noticed, the cron is told within the time in which it is to work again.
			at = max(at, max(before+s.Epsilon, x.health.noticed(before, before+s.Epsilon)+x.Resume)+x.Lease)
		}
	}
	if j.astray(t) {
		at = max(at, x.health.stray(t-x.Notice-x.Resume-x.Lease, t+s.Epsilon)+x.Lease)
	}
	last := j.before(t+s.Epsilon, t)
	for _, r := range j.runs {
		if r != last && (r.Began >= t || !slices.ContainsFunc(j.schedules(r.Began, r.Began), func(s *Schedule) bool { return s.Concurrent })) {
			continue // only runs that may overlap have no lease, and are waited for when others have run since
		}
		told := r.Ended
		if told != Never && x.health.broken(r.Ended-x.Resume, max(r.Ended, t)) {
			told = x.health.well(r.Ended, x.Well, r.Slave)
		}
		at = max(at, min(told, Never-x.Well))
	}
	return at, at > t
}

// astray reports whether another attempt for an earlier target may have been on its way to a slave that did not answer, at a time that is not known: it is
// on record as lost, and nothing has run; or the cron learned only after t that it had not begun.
func (j *job) astray(t time.Duration) bool {
	late := slices.ContainsFunc(j.strays, func(s Stray) bool { return s.Attempt > 0 && s.Target < t && s.At > t })
	return late || slices.ContainsFunc(j.rows, func(row *Row) bool {
		return row.Outcome == Lost && row.Attempt > 0 && row.Target < t &&
			!slices.ContainsFunc(j.runs, func(r *Run) bool { return r.Target == row.Target && r.Attempt == row.Attempt })
	})
}

// air finds out whether nothing at all was started for too long when the last fault was over, and a target was due.
func (x *judge) air(j *job, t time.Duration) {
	if t < x.health.healed {
		return
	}
	if i, _ := slices.BinarySearch(x.begins, t-x.Clocks); i == len(x.begins) || x.begins[i] > t+x.Resume {
		x.blame(RuleDeadAir, j, "it was due at %ss, the last fault was over at %ss, and nothing at all was started until %ss", sec(t), sec(x.health.healed), sec(t+x.Resume))
	}
}
