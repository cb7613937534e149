package queue

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/offer"
)

// A tenant has its usual share of the pauses, and the last eighth is for operators.
const (
	maxPausedNames   = 1000
	maxOwnPauses     = maxPausedNames / 4
	maxTenantsPauses = maxPausedNames - maxPausedNames/8
)

// checkPause refuses one more paused name. The share is nil unless the caller is a tenant.
func (d *dispatch) checkPause(name string, share *Share) error {
	all := d.paused.Len()
	if all >= maxPausedNames {
		return invalid("pause %q: %d names are paused (allowed: at most %d); resume some first", name, all, maxPausedNames)
	}
	if share == nil {
		return nil
	}
	own := len(slices.DeleteFunc(d.paused.Keys(), func(paused string) bool { return !matchesName(share.Names, paused) }))
	if own >= maxOwnPauses || all >= maxTenantsPauses {
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: pause %q: too many names are paused "+
			"(allowed: %d of yours, and %d in all); resume some first", name, maxOwnPauses, maxTenantsPauses))
	}
	return nil
}

// Pauses is the effect that lists the paused names and periodics, whenever that list changes.
type Pauses struct {
	Names     []PausedName
	Periodics []string
}

// A PausedName is a name whose jobs do not start.
type PausedName struct {
	Name    string
	Waiting int // jobs that only the pause holds back
}

func (Pauses) effect() {}

func (q *Queue) reportPauses() {
	var now Pauses
	for name, held := range q.dispatch.paused.Scan {
		now.Names = append(now.Names, PausedName{Name: name, Waiting: held.len()})
	}
	for _, p := range q.schedules.byName.Values() {
		if p.Status.Paused {
			now.Periodics = append(now.Periodics, p.Name)
		}
	}
	q.report(now)
}
