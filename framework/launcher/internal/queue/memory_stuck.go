package queue

import (
	"cmp"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/ordered"
)

// stuckCalls counts the memory of the calls that only a repair can end, with their whole workflows. A
// function whose calls take too much is clogged: it gets no new ones, so that others keep their room.
type stuckCalls struct {
	ledger   *ledger
	families map[*record]*stuckFamily   // by record.workflow
	bytes    ordered.Map[string, int64] // by its name
	total    int64                      // the sum of bytes

	retrying ordered.Map[uint64, *record] // by seq: see noteRetrying
}

type stuckFamily struct {
	jobs int // that are stuck
	// A tenant's share bounds its calls. They must not clog a function that others call too.
	ofTenant bool
}

// isStuck reports whether a call is parked, is being retried without end, or is a failed clean-up.
func (q *Queue) isStuck(j *record) bool {
	switch {
	case j.deleting || j.run == nil:
		return false
	case j.settled():
		return j.state == failed && j.isCleanup()
	case j.isParked():
		return true
	case j.run.failures == 0 || !j.template.function:
		return false
	}
	return q.retriesWithoutEnd(j)
}

// retriesWithoutEnd is for a function call.
func (q *Queue) retriesWithoutEnd(j *record) bool {
	s, err := j.template.shared()
	return err == nil && cmp.Or(s.Task.Retry, &q.cfg.Core.Retry).Failures == core.Forever
}

func (q *Queue) setStuck(j *record, stuck bool) {
	q.noteRetrying(j, stuck)
	if j.stuck == stuck {
		return
	}
	j.stuck = stuck

	top := j.workflow()
	switch f := q.stuck.families[top]; {
	case f == nil:
		q.stuck.families[top] = &stuckFamily{jobs: 1, ofTenant: q.ledger.byRole[top.role()] != nil}
		q.stuck.add(top, q.index.familyFootprint(top))
	case stuck:
		f.jobs++
	case f.jobs > 1:
		f.jobs--
	default:
		q.stuck.add(top, -q.index.familyFootprint(top))
		delete(q.stuck.families, top)
	}
	if top.settled() { // see usageOf
		q.recountFamily(top)
	}
}

// add counts bytes of a workflow if that is stuck.
func (s *stuckCalls) add(top *record, bytes int64) {
	if f := s.families[top]; f == nil || f.ofTenant {
		return
	}
	s.total += bytes
	if sum, _ := s.bytes.Get(top.name()); sum+bytes == 0 {
		s.bytes.Delete(top.name())
	} else {
		s.bytes.Set(top.name(), sum+bytes)
	}
}

func (x *index) familyFootprint(j *record) int64 {
	bytes := int64(j.footprint)
	for _, child := range x.childrenIn(j, allStates) {
		bytes += x.familyFootprint(child)
	}
	return bytes
}

func (s *stuckCalls) isClogged(name string) bool {
	bytes, _ := s.bytes.Get(name)
	return s.total >= s.ledger.stuckLimit() && bytes >= s.ledger.crowdedStuckLimit()
}

// clogged returns those functions, and the memory of their stuck calls.
func (s *stuckCalls) clogged() (names []string, sum int64) {
	for name, bytes := range s.bytes.Scan {
		if s.isClogged(name) {
			names = append(names, name)
			sum += bytes
		}
	}
	return names, sum
}
