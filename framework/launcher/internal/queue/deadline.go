package queue

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

func deadlineBefore(a, b *record) bool {
	x, y := a.options.extra.Due, b.options.extra.Due
	return x < y || x == y && a.seq < b.seq
}

func (j *record) hasDeadline() bool {
	return j.options != nil && j.options.extra != nil && j.options.extra.Deadline > 0
}

// watchDeadline follows the registration of a job. Its deadline begins to count unless it does already.
func (q *Queue) watchDeadline(j *record) {
	if !j.hasDeadline() {
		return
	}
	if x := j.options.extra; x.Due == 0 {
		x.Due = max(q.now, j.options.start) + int64(x.Deadline)
	}
	q.deadlines.Set(j)
}

func (q *Queue) forgetDeadline(j *record) {
	if j.hasDeadline() {
		q.deadlines.Delete(j)
	}
}

// firstDeadline returns 0 if there is none. None is reached during a hold, because slaves may have
// results that the store has lost.
func (q *Queue) firstDeadline() int64 {
	if j, ok := q.deadlines.Min(); ok && !q.hold.active {
		return j.options.extra.Due
	}
	return 0
}

// enforceDeadlines cancels the jobs whose deadlines are reached, with their descendants.
func (q *Queue) enforceDeadlines() {
	for range maxWork {
		if due := q.firstDeadline(); due == 0 || due > q.now {
			return
		}
		if j, _ := q.deadlines.PopMin(); !j.ending() && !j.refused {
			j.options.extra.Expired = true
			q.cancel(j, nil)
		}
	}
}

// failIfExpired turns the end of a job that was cancelled for its deadline into a failure.
func (j *record) failIfExpired() {
	e := j.run.decisive()
	if !j.hasDeadline() || !j.options.extra.Expired || e.succeeded() {
		return
	}
	why := fmt.Sprintf("the job did not end within its deadline of %v", j.options.extra.Deadline)
	if mayStillRun(e.State, e.Message) {
		why += "; " + e.Message
	}
	e.Reason, e.Message, j.run.cancelled = offer.ReasonMaxCompletionTimeReached.String(), why, false
}
