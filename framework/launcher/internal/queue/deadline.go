package queue

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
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
		switch j, _ := q.deadlines.PopMin(); {
		case j.ending() || j.refused:
		case j.hasDefaultDeadline() && q.awaitsSlave(j):
			q.extendCleanup(j, time.Duration(q.now-j.extras().Due)+envelope.CleanupDeadline)
			q.write(j)
		default:
			j.options.extra.Expired = true
			q.cancel(j, nil)
		}
	}
}

// hasDefaultDeadline reports whether a job is a clean-up whose deadline excludes the wait for a slave.
func (j *record) hasDefaultDeadline() bool {
	return j.isCleanup() && j.extras().Deadline == envelope.CleanupDeadline
}

// awaitsSlave reports whether a job, or a step that it waits for, lacks only a slave that can run it.
func (q *Queue) awaitsSlave(j *record) bool {
	switch j.reason() {
	case job.ReasonResources, job.ReasonNoWorker, job.ReasonParked:
		return true
	}
	isProbe := j.isParked() || q.stalls.missingWorker(j) != nil
	return isProbe || slices.ContainsFunc(q.index.childrenIn(j, openStates), q.awaitsSlave)
}

// extendCleanup postpones a default deadline, at most to its full length from now.
func (q *Queue) extendCleanup(j *record, by time.Duration) {
	if j.hasDefaultDeadline() {
		q.forgetDeadline(j)
		x := j.options.extra
		x.Due = min(x.Due+int64(by), q.now+int64(x.Deadline))
		q.deadlines.Set(j)
	}
}

// failIfExpired turns the end of a job that was cancelled for its deadline into a failure.
func (j *record) failIfExpired() {
	e := j.run.decisive()
	if !j.hasDeadline() || !j.options.extra.Expired || e.succeeded() {
		return
	}
	why := fmt.Sprintf("the job did not end within its deadline of %v", j.options.extra.Deadline)
	if j.hasExpiredContext() {
		why = "the deadline of its context has passed"
	}
	if mayStillRun(e.State, e.Message) {
		why += "; " + e.Message
	}
	if last := j.run.lastError(); last != "" {
		why += "; last error: " + last
	}
	e.Reason, e.Message, j.run.cancelled = offer.ReasonMaxCompletionTimeReached.String(), why, false
}

// lastError says why the attempts that have ended did not get the job further, or is empty.
func (r *run) lastError() string {
	for i, a := range slices.Backward(r.past) {
		failed := r.failures > 0 && a.state == offer.Failed.String()
		stillPostponed := i == len(r.past)-1 && a.state == envelope.Postponed
		if failed || stillPostponed {
			return a.message
		}
	}
	return ""
}
