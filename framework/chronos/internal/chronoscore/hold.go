package chronoscore

import (
	"fmt"
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

// The hold of a restored cluster is downtime: jobs can be edited, but no target is run or missed. At
// the resume each job's epsilon and catch-up policy decide, as after any outage. A Patient job makes
// up nothing, because the original cluster may have run its targets, unless its schedule began here.

// Resumed ends Loaded.OnHold.
type Resumed struct{}

func (Resumed) event() {}

// hold is the state of a Core on hold.
type hold struct {
	active bool
	due    []string // the jobs that start a run at the resume, sorted
}

func (c *Core) endHold() {
	if !c.hold.active {
		return
	}
	c.hold = hold{}
	c.began = c.ms
	c.restoredAt = c.ms
	c.failures.changed = true
	for _, name := range slices.Sorted(maps.Keys(c.jobs)) {
		c.touch(c.jobs[name])
	}
}

// noteDue records whether a job would start a run if the hold ended now, and returns when that may
// change; zero means never.
func (c *Core) noteDue(j *job) (changesAt int64) {
	skipsTargets := j.def.Patient && !j.begunHere
	due := slices.ContainsFunc(j.runs, func(r *run) bool {
		willBeMissed := skipsTargets && r.owed()
		return r.Stage == Waiting && !willBeMissed
	})
	if j.enabled() && j.next != 0 && !skipsTargets {
		next := j.next
		if j.def.CatchUp == CatchNone && !j.def.Patient { // older targets will be missed
			next = max(next, j.def.Schedule.nextAfter(c.ms-j.def.Epsilon.Milliseconds()))
			changesAt = next + j.def.Epsilon.Milliseconds()
		}
		if next > c.ms {
			changesAt = next
		}
		due = due || next <= c.ms && (changesAt == 0 || changesAt > c.ms)
	}
	h := &c.hold
	switch i, listed := slices.BinarySearch(h.due, j.def.Name); {
	case listed && (!due || j.removed):
		h.due = slices.Delete(h.due, i, i+1)
		c.failures.changed = true
	case !listed && due && !j.removed:
		h.due = slices.Insert(h.due, i, j.def.Name)
		c.failures.changed = true
	}
	if changesAt <= c.ms {
		return 0
	}
	return changesAt
}

func (c *Core) holdProblems() (list []offer.Problem) {
	h := &c.hold
	for i, name := range h.due {
		if i == recovery.MaxAnnounced {
			return append(list, recovery.StartsOnResume("job", name, fmt.Sprintf("is due, and so are %d more jobs", len(h.due)-i-1)))
		}
		message := "is due, although it may have run since the backup"
		if j := c.jobs[name]; j != nil && j.begunHere {
			message = "is due, and was submitted during the hold"
		}
		list = append(list, recovery.StartsOnResume("job", name, message))
	}
	return list
}
