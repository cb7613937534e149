package planner

import "time"

// maxDrift is how much later a task may turn out to end than a plan has assumed. A new leader
// learns the age of a task from a report that took time to arrive.
const maxDrift = 5 * time.Second

// futureOf returns the timeline that decides what may start now on a booked slave. A release that
// has drifted past the start of a plan that needs it counts at that start. Otherwise the slave would
// look overbooked for that moment, and what the plan can spare would stay idle until then.
func (p *Planner) futureOf(n uint32) *timeline {
	s := p.slaves.at(n)
	future := p.timeline(n, outlook{})
	var last moment
	for _, b := range s.bookings {
		if pl := b.plan; pl.kind == planTimed && pl.start > p.now && pl.start != last {
			last = pl.start
			p.undoDrift(s, future, pl.start)
		}
	}
	return future
}

// undoDrift moves back to start the fewest releases that make the timed plans fit then, if any do.
func (p *Planner) undoDrift(s *slave, t *timeline, start moment) {
	onTime := len(t.by(start))
	nearlyOnTime := len(t.by(start + maxDrift))
	if onTime == nearlyOnTime {
		return
	}
	lack := p.promisedAt(s, start).plus(s.free, -1)
	if lack == (amounts{}) {
		return
	}
	lastNeeded := prefix(t.releases, func(r release) bool { return !r.sum.covers(&lack) })
	if lastNeeded >= nearlyOnTime {
		return
	}
	for i := onTime; i <= lastNeeded; i++ {
		t.releases[i].at = start
	}
}

// promisedAt returns how much of a slave the timed plans occupy at some time.
func (p *Planner) promisedAt(s *slave, at moment) (sum amounts) {
	for _, b := range skim(&p.work, s.bookings) {
		start, end := p.window(b.plan)
		if b.plan.kind == planTimed && start <= at && at < end {
			sum = sum.plus(b.amounts, 1)
		}
	}
	return sum
}
