package queue

import (
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
)

// permitFor is how long a run may take to be made once it is authorized.
const permitFor = 5 * time.Second

// An Owner is the principal that has set a periodic over HTTP.
type Owner struct {
	Name   string
	Groups []string
}

// Authorize asks whether a periodic's owner may submit its next run. The task must not be changed.
type Authorize struct {
	Owner Owner
	Task  *core.Task

	periodic *periodic
}

// Authorized answers Authorize. After an error the run is skipped if it is Denied, and otherwise waits.
type Authorized struct {
	Asked   Authorize
	Share   *Share
	Headers map[string]string // of the run, with the present FunctionsHeader; nil keeps the stored ones
	Err     error
	Denied  bool
}

func (Authorize) effect() {}
func (Authorized) event() {}

// A permit is what is known of the authorization of a periodic's next run. It is not stored.
type permit struct {
	asked    bool
	until    time.Time
	share    *Share
	headers  map[string]string
	obstacle string // why the run waits
}

// mayFire reports whether a due periodic has the room and the permit for a run. It asks for the permit.
func (s *schedules) mayFire(p *periodic, crowded bool) bool {
	replaces := p.Overlap == job.OverlapReplace && s.openRun(p) != nil
	switch {
	case s.skips(p), p.Overlap == job.OverlapQueue && s.openRun(p) != nil: // it makes no job now
		return true
	case crowded && !replaces: // its last run may be what takes the room
		return false
	case p.Owner == nil || s.clock.Before(p.permit.until):
		return true
	case !p.permit.asked:
		p.permit.asked = true
		s.effect(Authorize{Owner: *p.Owner, Task: periodicSpec(&p.Periodic, p.due).Task, periodic: p})
	}
	return false
}

func (s *schedules) authorized(ev Authorized) {
	p := ev.Asked.periodic
	p.permit = permit{}
	if current, _ := s.byName.Get(p.Name); current != p || p.due > s.now { // it was changed meanwhile
		return
	}
	if ev.Err == nil {
		p.permit = permit{until: s.clock.Add(permitFor), share: ev.Share, headers: ev.Headers}
		s.due = s.now
		return
	}

	why := envelope.Truncate(validText(ev.Err.Error()), MaxListedText)
	if !ev.Denied {
		p.permit.obstacle = why
		return
	}
	p.Status.Failures++
	p.Status.Failed, p.Status.Error = "", why
	s.passDueTime(p)
}

// openRun returns the last job of a periodic with an Overlap, unless that is settled. A label would not
// do to find it, since anybody can give a job that label.
func (s *schedules) openRun(p *periodic) *record {
	if j := s.jobs.get(p.Run); j != nil && j.seq == p.RunSeq && !j.settled() && p.Overlap != "" {
		return j
	}
	return nil
}

// skips reports whether a due time gets no job.
func (s *schedules) skips(p *periodic) bool {
	j := s.openRun(p)
	return p.Overlap == job.OverlapSkip && j != nil && !j.finished()
}

// makeWay reports whether a periodic that is due may fire now. One that replaces cancels its last job,
// and then fires for its latest due time only.
func (q *Queue) makeWay(p *periodic) bool {
	j := q.schedules.openRun(p)
	switch {
	case p.Overlap == job.OverlapQueue:
		return j == nil
	case p.Overlap != job.OverlapReplace:
		return true
	case j != nil:
		if !j.ending() {
			q.cancel(j, nil)
		}
		return false
	}
	for !p.revisiting() {
		next := p.nextAfter(max(p.due, q.now-int64(catchUp)))
		if next == 0 || next > q.now {
			break
		}
		p.countSkipped(p.due-1, next-1)
		p.skipTo(next - 1)
		p.due = next
	}
	return true
}
