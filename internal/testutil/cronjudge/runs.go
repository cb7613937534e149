package cronjudge

import (
	"slices"
	"strings"
	"time"
)

// runs judges what a job has done.
func (x *judge) runs(j *job) {
	var latest, token *Run // of those so far, the one that ends last, and the one before
	first := map[time.Duration]*Run{}
	for _, r := range j.runs {
		if r.Began < r.Target-x.Clocks {
			x.blame(RuleEarly, j, "a run for its target at %ss began on %s at %ss", sec(r.Target), r.Slave, sec(r.Began))
		}
		schedules := j.schedules(r.Began-x.Noted-x.Clocks, r.Began+x.Clocks)
		x.entitled(j, r)
		if before := first[r.Target]; before != nil {
			x.again(j, before, r, schedules)
		}
		first[r.Target] = r
		if r.Exit < 0 && r.Ended != Never && !x.health.broken(r.Began-x.Resume, r.Ended) && !j.killed(r.Began-x.Resume, r.Ended) {
			x.blame(RuleLost, j, "the run that began on %s at %ss was killed at %ss, though nothing was broken", r.Slave, sec(r.Began), sec(r.Ended))
		}
		alone := !slices.ContainsFunc(schedules, func(s *Schedule) bool { return s.Concurrent })
		if alone && token != nil && r.Token <= token.Token {
			x.blame(RuleToken, j, "the run that began at %ss has the token %d, and the one before, at %ss, had %d", sec(r.Began), r.Token, sec(token.Began), token.Token)
		}
		token = r
		if alone && latest != nil && r.Began < latest.Ended-x.Clocks {
			x.blame(RuleOverlap, j, "a run began on %s at %ss, while the one on %s since %ss was there until %ss", r.Slave, sec(r.Began), latest.Slave, sec(latest.Began),
				sec(min(latest.Ended, x.h.Until)))
		}
		if latest == nil || r.Ended > latest.Ended {
			latest = r
		}
	}
}

// entitled asks whether any schedule of the job wants this run.
func (x *judge) entitled(j *job, r *Run) {
	latest, _ := j.writes(r.Began-x.Noted-x.Clocks, r.Began+x.Clocks)
	latest = slices.DeleteFunc(latest, func(o *Op) bool { return o.Kind != Put })
	if slices.ContainsFunc(latest, func(o *Op) bool {
		s := &o.Schedule
		return len(s.Parents) > 0 || s.has(r.Target)
	}) || len(latest) > 0 && j.madeUp(r) {
		return
	}
	if len(latest) == 0 {
		deleted := Never
		for _, o := range j.ops {
			if o.Kind == Delete && o.Return <= r.Began {
				deleted = o.Return
			}
		}
		if deleted != Never {
			x.blame(RuleZombie, j, "a run began on %s at %ss, but its deletion was answered at %ss", r.Slave, sec(r.Began), sec(deleted))
			return
		}
	}
	x.blame(RuleStale, j, "a run began on %s at %ss for a target at %ss, which its schedule does not have", r.Slave, sec(r.Began), sec(r.Target))
}

// madeUp reports whether a run makes up for a schedule that was wholly in the past when it was sent. It has to run whatever the job becomes, unless that
// is deleted.
func (j *job) madeUp(r *Run) bool {
	made := false
	for _, o := range j.ops {
		switch {
		case o.Kind == Put && !o.Refused && o.Schedule.over(r.Target) && o.Call <= r.Target && r.Target <= o.Return:
			made = true
		case o.Kind == Delete && !o.Refused && o.Return <= r.Began:
			made = false
		}
	}
	return made
}

// again judges the second run for a target.
func (x *judge) again(j *job, before, r *Run, schedules []*Schedule) {
	failed := before.Ended <= r.Began+x.Clocks && before.Exit != 0 && r.Attempt > before.Attempt
	for _, o := range j.ops { // what was on its way to a slave may begin a moment later, before its end comes
		if o.Kind == Kill && before.Began < o.Call && o.Return < r.Began-x.Known && !x.health.broken(o.Return-x.Resume, r.Began) {
			x.blame(RuleZombie, j, "its target at %ss was tried again at %ss, but the killing of all its runs was answered at %ss", sec(r.Target), sec(r.Began), sec(o.Return))
		}
	}
	switch {
	case len(schedules) > 0 && !slices.ContainsFunc(schedules, func(s *Schedule) bool { return !s.Once }):
		x.blame(RuleDup, j, "its target at %ss has run at %ss and again at %ss, but must never run twice", sec(r.Target), sec(before.Began), sec(r.Began))
	case failed:
	case x.health.broken(r.Target, r.Began):
		x.report.Doubles++
	default:
		x.blame(RuleDup, j, "its target at %ss has run at %ss and again at %ss, and neither a failure nor a fault explains it", sec(r.Target), sec(before.Began), sec(r.Began))
	}
}

// children judges a job that runs after others: each of its runs takes one success of each parent, and when all have succeeded since its last run,
// it runs again.
func (x *judge) children(j *job) {
	for i, o := range j.ops {
		if o.Kind != Put || o.Refused || len(o.Schedule.Parents) == 0 {
			continue
		}
		var all []time.Duration
		for _, name := range o.Schedule.Parents {
			all = append(all, x.successes(name, o.Call)...)
			if !j.carried(i, func(s *Schedule) bool { return slices.Contains(s.Parents, name) }) {
				x.deserved(j, name, o.Call)
			}
		}
		if j.carried(i, o.Schedule.equal) {
			continue
		}
		for _, end := range all {
			x.follows(j, o, end)
		}
	}
}

// carried reports whether the job was there when it was sent, by a schedule of which something is true as it is of this one: what had happened by it
// counts on.
func (j *job) carried(op int, same func(*Schedule) bool) bool {
	for _, o := range slices.Backward(j.ops[:op]) {
		switch {
		case !o.changes():
		case o.Kind == Put && same(&o.Schedule):
			return true
		case o.Return != Never: // else it may not have been done
			return false
		}
	}
	return false
}

// successes are when a job has succeeded after a moment.
func (x *judge) successes(name string, since time.Duration) (ends []time.Duration) {
	for _, p := range x.jobs {
		if p.name != name {
			continue
		}
		for _, r := range p.runs {
			if r.Exit == 0 && r.Ended != Never && r.Ended >= since {
				ends = append(ends, r.Ended)
			}
		}
	}
	slices.Sort(ends)
	return ends
}

// lost reports whether the cron has given up a run of a job that has truly succeeded between two moments: its slave was away for longer than its lease.
func (x *judge) lost(name string, from, to time.Duration) bool {
	for _, p := range x.jobs {
		if p.name == name && slices.ContainsFunc(p.runs, func(r *Run) bool {
			return r.Exit == 0 && r.Ended >= from && r.Ended <= to && slices.ContainsFunc(p.rows, func(row *Row) bool {
				return row.Target == r.Target && row.Attempt == r.Attempt && row.Outcome == Lost
			})
		}) {
			return true
		}
	}
	return false
}

// deserved compares the runs of a child, one by one, with the successes of one parent. The cron may have heard of one later than it was.
func (x *judge) deserved(j *job, parent string, since time.Duration) {
	ends := x.successes(parent, 0)
	for len(ends) > 0 && ends[0] < since-x.Known && !x.health.broken(ends[0], since) {
		ends = ends[1:]
	}
	seen := map[time.Duration]bool{}
	for _, r := range j.runs {
		if r.Began < since || seen[r.Target] || !j.child(r.Began, parent) {
			continue
		}
		seen[r.Target] = true
		if n := len(seen); n > len(ends) || ends[n-1] > r.Began+x.Clocks {
			x.blame(RuleDep, j, "its run number %d began on %s at %ss, when its parent %s had not succeeded as often", n, r.Slave, sec(r.Began), parent)
			return
		}
	}
}

// child reports whether a job ran after this parent for sure at a moment, and not by the clock.
func (j *job) child(at time.Duration, parent string) bool {
	return !slices.ContainsFunc(j.schedules(at, at), func(s *Schedule) bool { return !slices.Contains(s.Parents, parent) })
}

// follows asks whether a child has run after a parent's success that was the last to be missing.
func (x *judge) follows(j *job, o *Op, end time.Duration) {
	s := &o.Schedule
	now := j.certain(end-x.Known, end+s.Epsilon)
	if now == nil || !now.equal(s) || end+s.Epsilon > x.h.Until || x.health.broken(end-x.Resume, end+s.Epsilon) || j.killed(end, end+s.Epsilon) {
		return
	}
	if slices.ContainsFunc(j.ops, func(x *Op) bool {
		return x.changes() && x.Call < end && x.Return > o.Return && (x.Kind == Delete || !x.Schedule.equal(s))
	}) {
		return // what counts is how it was sent since
	}
	last := o.Call
	for _, r := range j.runs {
		if r.Began <= end {
			last = r.Began
		}
		if r.Began > end && r.Began <= end+s.Epsilon || r.Began <= end && r.Ended > end-x.Known {
			return // it does, or it was under way
		}
	}
	for _, name := range s.Parents {
		if ends := x.successes(name, last); len(ends) == 0 || ends[0] > end || x.lost(name, last, end) {
			return
		}
	}
	x.blame(RuleLost, j, "nothing ran until %ss, though %s had succeeded at %ss and nothing was broken", sec(end+s.Epsilon), strings.Join(s.Parents, " and "), sec(end))
}
