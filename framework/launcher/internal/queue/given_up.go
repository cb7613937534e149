package queue

import (
	"cmp"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
)

// maxGivenUp bounds the result of GivenUp. The session's periodic reconciliation finds the rest.
const maxGivenUp = 10_000

// GivenUp returns the attempts of the newest jobs that were replaced or cancelled without a word from
// their slave, and so may still run. Of a group's earlier attempt, only one slave is known.
func (q *Queue) GivenUp() (refs []launchercore.Ref) {
	add := func(id string, attempt int, slot offer.TaskID, slave offer.SlaveID) {
		if slave != "" {
			refs = append(refs, launchercore.Ref{Task: cmp.Or(slot, offer.TaskID(attemptID(id, attempt))), Slave: slave})
		}
	}
	q.index.all.scan(&selector{states: allStates}, 0, false, func(j *record) bool {
		r := j.run // a packed job has given up no attempt
		if r == nil || j.template == nil {
			return true
		}
		for i := range r.past {
			switch a := &r.past[i]; {
			case !mayStillRun(a.state, a.message):
			case !r.group:
				add(j.id, a.number, a.slot, a.slave)
			default:
				for _, id := range j.memberIDs() {
					add(id, a.number, "", a.slave)
				}
			}
		}
		for i := range r.ends {
			switch e := &r.ends[i]; {
			case !j.finished() || !mayStillRun(e.State, e.Message):
			case r.group:
				add(string(e.Member), r.attempts, "", e.Slave)
			default:
				add(j.id, r.attempts, r.slotOf(e), e.Slave)
			}
		}
		return len(refs) < maxGivenUp
	})
	return refs
}

func mayStillRun(state, message string) bool {
	switch state {
	case offer.Unreachable.String(), offer.Unknown.String(), offer.Lost.String():
		return true
	case offer.Killed.String():
		return phrase.UnconfirmedKill.In(message)
	}
	return false
}
