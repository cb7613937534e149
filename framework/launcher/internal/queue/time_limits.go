package queue

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
)

// In release 14, a second Function.With dropped a call's Timeout, Deadline and Heartbeat. So the same
// code may give a call more of these limits than its submission under that release had.

func (it *item) isCall() bool { return it.Task != nil && isFunction(it.Task) }

// isRepeatedBy is sameContent, but lets a call lack time limits on the side that release 14 has taken.
func (j *record) isRepeatedBy(it *item, from Origin) bool {
	switch {
	case j.sameContent(it):
		return true
	case !it.isCall():
		return false
	case !j.origin.ChecksFields || j.origin.CarriedOver:
		return it.matchesWithFewerLimits(j.sameContent)
	case from.ChecksFields:
		return false
	}

	stored, err := j.template.shared()
	if err != nil || stored.Task == nil {
		return false
	}
	t := *it.Task
	t.Task.MaxCompletion = cmp.Or(t.Task.MaxCompletion, stored.Task.Task.MaxCompletion)
	t.Deadline = cmp.Or(t.Deadline, j.extras().Deadline)
	t.Heartbeat = cmp.Or(t.Heartbeat, stored.Task.Heartbeat)
	return taskMatches(t, j.sameContent)
}

// matchesWithFewerLimits reports whether match accepts a call without some of its time limits.
func (it *item) matchesWithFewerLimits(match func(*item) bool) bool {
	if !it.isCall() {
		return false
	}

	variants := []core.Task{*it.Task}
	leaveOut := func(drop func(*core.Task)) {
		for _, t := range variants {
			drop(&t)
			variants = append(variants, t)
		}
	}
	if it.Task.Task.MaxCompletion != 0 {
		leaveOut(func(t *core.Task) { t.Task.MaxCompletion = 0 })
	}
	if it.Task.Deadline != 0 {
		leaveOut(func(t *core.Task) { t.Deadline = 0 })
	}
	if it.Task.Heartbeat != 0 {
		leaveOut(func(t *core.Task) { t.Heartbeat = 0 })
	}
	return slices.ContainsFunc(variants[1:], func(t core.Task) bool { return taskMatches(t, match) })
}

func taskMatches(t core.Task, match func(*item) bool) bool {
	it, err := newItem(Spec{Task: &t}, new(sparse.Encoder))
	return err == nil && match(&it)
}
