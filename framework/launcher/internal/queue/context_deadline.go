package queue

import (
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

// A function may start a step or a wait with a context that has a deadline. The queue stores when that
// passes, and tells later attempts, so that the steps and waits of one context share it.

// A contextDeadline is what a step's record says about the deadline of its context.
type contextDeadline struct {
	Due int64
	// Renewals is that of its parent when the step was started. The parent is not told of an older Due.
	Renewals int
}

// bindToContext gives an open step the deadline of its context, unless its own comes sooner. It reports
// whether the deadline has passed. It accepts a nil deadline.
func (q *Queue) bindToContext(parent, step *record, d *envelope.Deadline) (passed bool) {
	if d == nil {
		return false
	}
	due, x := d.Resolve(q.now), step.editExtra()
	x.Context = &contextDeadline{Due: due, Renewals: parent.extras().Renewals}
	q.recount(step)
	if x.Due != 0 && x.Due < due {
		return false
	}

	q.forgetDeadline(step)
	x.Due = due
	// A retry of the step alone grants this much again.
	if whole := min(max(d.In, time.Nanosecond), envelope.MaxWaitTime); x.Deadline == 0 || whole < x.Deadline {
		x.Deadline = whole
	}
	q.watchDeadline(step)
	return due <= q.now
}

// hasExpiredContext reports whether a step was cancelled for the deadline of its context.
func (j *record) hasExpiredContext() bool {
	x := j.opts().extra
	return x != nil && x.Expired && x.Context != nil && x.Context.Due == x.Due
}

// dueOf returns envelope.Outcome.Due for a child.
func (j *record) dueOf(child *record) int64 {
	if x := child.opts().extra; x != nil && x.Context != nil && x.Context.Renewals == j.extras().Renewals {
		return x.Context.Due
	}
	return 0
}

// renewContexts follows a retry. The job's next steps and waits get their contexts' whole time again.
func (j *record) renewContexts() {
	x := j.editExtra()
	x.Renewals++
	if x.FailedSteps != nil {
		x.FailedSteps.Due = 0
	}
	if x.Flow != nil {
		for i := range x.Flow.Answers {
			x.Flow.Answers[i].Due = 0
		}
	}
}

// end returns when the Wait is over at the latest, or 0.
func (f *flow) end() int64 {
	if f.expiresFirst() {
		return f.Due
	}
	return f.Until
}

// expiresFirst reports whether the deadline of the Wait's context comes before the Wait's own end.
func (f *flow) expiresFirst() bool { return f.Due != 0 && (f.Until == 0 || f.Due < f.Until) }
