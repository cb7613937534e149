package queue

import "time"

const (
	// evictEvery batches the evictions of records that reach KeepAtLeast one after the other.
	evictEvery = 100 * time.Millisecond
	// A refusal evicts only while ended jobs take more than a minorShare-th of what is short. Otherwise
	// a caller that retries would wipe the history out for nothing.
	minorShare = 8
)

// endedRoom returns the memory that ended jobs may take.
func (q *Queue) endedRoom() int64 {
	return max(q.bytesAt(evictMark)-q.account.open(), q.bytesAt(historyMark))
}

// evictEnded runs at the end of each step, and expires the records that exceed endedRoom.
func (q *Queue) evictEnded() {
	r := &q.retention
	r.evictAt = time.Time{}
	for n := 0; q.account.ended() > q.endedRoom(); n++ {
		if n == maxWork {
			r.evictAt = q.clock
			return
		}
		manyFailed := q.account[forFailures] > q.endedRoom()/2
		if !q.evictOldest(manyFailed) {
			r.evictAt = q.nextEviction(manyFailed)
			return
		}
	}
}

// evictOldest takes one record off its list, and reports false if all are too young.
func (q *Queue) evictOldest(failedToo bool) bool {
	r := &q.retention
	var j *record
	for _, head := range [...]*record{r.steps.head, r.members.head, r.others.head, r.failed.head} {
		if head != nil && (failedToo || head.state != failed) && q.mayEvict(head) {
			j = endedFirst(j, head)
		}
	}
	switch {
	case j == nil && r.uncleaned.head != nil:
		q.expireJob(r.uncleaned.head)
	case j == nil:
		return false
	case j.opts().depth > 0 && !q.pinned(j) && !q.hasFailedCleanup(j): // its parent has read it, and nobody submits its ID
		q.deleteJob(j, nil)
	default:
		q.expireEarly(j)
	}
	return true
}

// mayEvict lets a young record go only for accepted work. Its caller may still repeat the submission.
func (q *Queue) mayEvict(j *record) bool {
	if j.opts().depth > 0 || !q.isYoung(j) {
		return true
	}
	// An unread success is only spared, which uncovers the records behind it.
	return q.roomBelow(stepMark) < 0 && j.state != failed
}

// nextEviction returns when the first young record may go; zero if only pinned ones are left.
func (q *Queue) nextEviction(failedToo bool) time.Time {
	r := &q.retention
	j := endedFirst(endedFirst(r.members.head, r.others.head), r.spared.head)
	if failedToo {
		j = endedFirst(j, r.failed.head)
	}
	if j == nil {
		return time.Time{}
	}
	return q.clock.Add(max(time.Duration(j.ended()-q.now)+q.cfg.KeepAtLeast, evictEvery))
}

// evictForSubmission follows the refusal of a commit with submissions, by the heap's guard or by the
// store. It expires one batch of records, and reports whether the commit is worth a second try.
func (q *Queue) evictForSubmission(b *batch, why StoreResult) bool {
	r, w := &q.retention, &q.journal
	if w.evicted || why == LowDisk { // deleting frees no disk space before the next snapshot
		return false
	}
	measure := func() (ended, failures, all int64) {
		if why == LowMemory {
			return q.account.ended(), q.account[forFailures], q.account.total()
		}
		_, bytes := r.listed()
		return int64(bytes), int64(r.failed.bytes), max(q.storeLimit, q.charged)
	}
	before, _, _ := measure()
	needed := int64(b.bytes + len(b.jobs)*reservedBytes)
	wanted := max(2*needed, before/32)
	pending := len(w.deletions)
	for range commitChanges {
		ended, failures, all := measure()
		if before-ended >= wanted || ended <= all/minorShare || !q.evictOldest(failures > ended/2) {
			break
		}
	}
	if len(w.deletions) == pending {
		return false
	}
	w.evicted, w.freeing = true, len(w.deletions)
	// The heap is read only by a collection, so the guard would not see the room yet.
	after, _, _ := measure()
	w.unguarded = why == LowMemory && before-after >= needed
	return true
}

// refusal returns the error of the submissions that were last taken back.
func (q *Queue) refusal() error {
	switch q.journal.refusedFor {
	case LowMemory:
		return q.cfg.ErrMemory
	case LowDisk:
		return q.cfg.ErrDisk
	}
	return q.cfg.ErrFull
}
