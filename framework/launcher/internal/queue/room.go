package queue

import (
	"cmp"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

// storeFull follows a commit of accepted work that the store had no room for. It reports whether it
// is worth trying again at once.
func (q *Queue) storeFull(b *batch) bool {
	w := &q.journal
	w.full = true
	if q.makeRoom(b.bytes) {
		return true
	}
	writes := b.expired > q.retention.expired || len(b.idBlocks) > 0
	if b.entries == 0 && writes && !w.bare {
		w.bare = true
		return true
	}
	if b.entries > 1 && !w.singly { // a part of it may fit, and lead to records that can give way
		w.singly = true
		return true
	}
	if q.dropCancelled() {
		return true
	}
	// Accepted work comes before remembered IDs, unless young records will soon make room for it.
	if q.retention.spared.count == 0 && q.shrinkIDsTo(q.ids.weight-1-b.bytes/storedIDBytes) {
		return true
	}
	if !w.warned {
		w.warned = true
		q.effect(Warn{"the store is full: results stay on their slaves until records expire or are forgotten, " +
			"or the store's limit is raised"})
	}
	return false
}

// One try of makeRoom expires failed jobs for a failureBatches-th of a commit. The store does not say how
// much room it lacks, and that may be far less than the commit's size.
const failureBatches = 8

// makeRoom expires records of ended jobs for a commit of this size, and reports whether that deletes
// anything. Records that are pinned stay, and so do those within Config.KeepAtLeast, except steps.
func (q *Queue) makeRoom(bytes int) bool {
	w := &q.journal
	pending := len(w.deletions)
	for freed := 0; freed < bytes; {
		j := q.nextToMakeRoom()
		worthATry := len(w.deletions) > pending && freed >= bytes/failureBatches
		if j == nil || j.state == failed && worthATry {
			break
		}

		before := j.bytes
		if q.isSpentStep(j) {
			q.deleteJob(j, nil)
		} else {
			q.expireEarly(j)
		}
		if j.deleting {
			freed += int(before)
		} else {
			freed += int(before - j.bytes)
		}
	}
	return len(w.deletions) > pending
}

// nextToMakeRoom puts failed jobs last, because they are still owed. Only a young record, whose caller
// may repeat the submission, outlasts them.
func (q *Queue) nextToMakeRoom() *record {
	other := q.retention.oldestOther()
	if other != nil && !q.isYoung(other) {
		return other
	}
	return cmp.Or(q.retention.steps.head, endedFirst(other, q.retention.failed.head))
}

// dropCancelled deletes the waiting jobs whose cancellation cannot be stored, and reports whether
// there are any. Such a record would be the first to give way anyway.
func (q *Queue) dropCancelled() (dropped bool) {
	w := &q.journal
	for _, e := range w.entries {
		if j := e.job; j != nil && !j.deleting && q.mayDrop(j) {
			j.deleting, dropped = true, true
			q.retention.expiring = max(q.retention.expiring, q.now)
			w.deletions = append(w.deletions, deletion{key: jobPrefix + j.id, job: j})
		}
	}
	return dropped
}

// mayDrop reports whether a job is cancelled, runs nowhere, and has no other job that reads its record.
func (q *Queue) mayDrop(j *record) bool {
	if j.run == nil || !j.run.cancelled || j.refused || j.settled() {
		return false
	}
	hasFamily := j.isArray() || j.opts().parent != "" || q.index.childrenOf(j.id) != nil
	neverRan := j.run.attempts == 0
	return neverRan && !hasFamily && !j.pinnedByDependent()
}

// cancelledByDeletion follows the deletion of a job by dropCancelled. From here on it is like one that
// was refused.
func (q *Queue) cancelledByDeletion(j *record) {
	j.refused = true
	q.stats.of(j).Cancelled++
	for _, wait := range q.journal.barriers {
		if r := wait.request; r.Cancel == j.id && len(r.items) == 0 {
			q.answer(r, Answer{}, nil)
		}
	}
	for _, r := range slices.Clone(j.waiters) {
		if r.Wait == j.id {
			q.answer(r, Answer{Result: Result{ID: j.id, Name: j.taskName(), Done: true, State: offer.Killed, JobState: job.Cancelled,
				Message: "cancelled while it waited", Submitted: timeOf(j.submitted), Ended: timeOf(q.now)}}, nil)
		} else {
			q.answer(r, Answer{}, q.unknown(j.id))
		}
	}
	q.takeBack(j)
}
