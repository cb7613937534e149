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

// mayFire reports whether a periodic that is due has the room and the permit for a run.
func (q *Queue) mayFire(p *periodic) bool {
	crowded := q.isOverShare(q.memory.byRole[p.Task.Role]) || q.isClogged(NameOf(&p.Task))
	replaces := p.Overlap == job.OverlapReplace && q.openRun(p) != nil
	switch {
	case q.skips(p), p.Overlap == job.OverlapQueue && q.openRun(p) != nil: // it makes no job now
		return true
	case crowded && !replaces: // its last run may be what takes the room
		return false
	case p.Owner == nil || q.clock.Before(p.permit.until):
		return true
	case !p.permit.asked:
		p.permit.asked = true
		q.effect(Authorize{Owner: *p.Owner, Task: periodicSpec(&p.Periodic, p.due).Task, periodic: p})
	}
	return false
}

func (q *Queue) authorized(ev Authorized) {
	p := ev.Asked.periodic
	p.permit = permit{}
	if current, _ := q.periodics.Get(p.Name); current != p || p.due > q.now { // it was changed meanwhile
		return
	}
	if ev.Err == nil {
		p.permit = permit{until: q.clock.Add(permitFor), share: ev.Share, headers: ev.Headers}
		q.periodicDue = q.now
		return
	}

	why := envelope.Truncate(validText(ev.Err.Error()), MaxListedText)
	if !ev.Denied {
		p.permit.obstacle = why
		return
	}
	p.Status.Failures++
	p.Status.Failed, p.Status.Error = "", why
	q.passDueTime(p)
}
