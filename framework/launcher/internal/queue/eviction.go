package queue

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

const (
	// evictEvery batches the evictions of records that reach KeepAtLeast one after the other.
	evictEvery = 100 * time.Millisecond
	// A refusal evicts only while ended jobs take more than a minorShare-th of what is short. Otherwise
	// a caller that retries would wipe the history out for nothing.
	minorShare = 8
)

// evictEnded runs at the end of each step, and expires the records that there is no room for.
func (q *Queue) evictEnded() {
	q.retention.evictAt = time.Time{}
	q.evictSuccesses()
	q.evictFailures()
	q.evictSpentSteps()
}

// evictSpentSteps keeps the steps of finished workflows from filling the store. Waiting until it is full
// would refuse the submissions that arrive while room is made.
func (q *Queue) evictSpentSteps() {
	if q.ledger.peakLimit == 0 {
		return
	}
	for range maxWork {
		j := q.retention.steps.head
		_, ended := q.retention.listed()
		if j == nil || int64(ended)+q.charged <= q.ledger.peakLimit/4*3 {
			return
		}

		if q.isSpentStep(j) {
			q.deleteJob(j, nil)
		} else {
			q.expireJob(j) // it only leaves the list, until its workflow lets go of it
		}
	}
}

func (q *Queue) evictSuccesses() {
	r, a := &q.retention, &q.ledger.account
	for range maxWork {
		switch kept := a[forSuccesses] + a[forUnread]; {
		case kept <= q.ledger.successLimit(evictMark):
			return
		case q.evictOldest():
		case kept > q.ledger.successLimit(submitMark+historyMark) && r.unread.head != nil:
			q.expireEarly(r.unread.head)
		default:
			young := endedFirst(endedFirst(r.members.head, r.others.head), r.spared.head)
			if young != nil && a[forSuccesses] > q.ledger.successLimit(evictMark) {
				q.evictAgainAt(q.endOfYouth(young))
			}
			return
		}
	}
	q.evictAgainAt(q.clock)
}

func (q *Queue) evictAgainAt(at time.Time) {
	if r := &q.retention; r.evictAt.IsZero() || at.Before(r.evictAt) {
		r.evictAt = at
	}
}

func (q *Queue) endOfYouth(j *record) time.Time {
	return q.clock.Add(max(time.Duration(j.ended()-q.now)+q.cfg.KeepAtLeast, evictEvery))
}

// evictOldest takes a job that has not failed off its list, and reports false if all are too young.
func (q *Queue) evictOldest() bool {
	r := &q.retention
	var j *record
	for _, head := range [...]*record{r.steps.head, r.members.head, r.others.head} {
		if head != nil && q.mayEvict(head) {
			j = endedFirst(j, head)
		}
	}

	switch {
	case j == nil:
		return false
	case q.isSpentStep(j):
		q.deleteJob(j, nil)
	case q.mustStay(j):
		q.expireJob(j)
	case q.isYoung(j) && j.state == cancelled && j.template != nil && (j.flow() != nil || q.index.historySize(j) > 0):
		q.shedSteps(j)
	case !q.isYoung(j) && j.hasUnreadResult():
		j.leaveList()
		r.unread.link(j, r.unread.tail, nil)
		q.recount(j)
	default:
		q.expireEarly(j)
	}
	return true
}

func (q *Queue) mustStay(j *record) bool { return q.pinned(j) || q.index.hasFailedCleanup(j) }

// isSpentStep reports whether a record may go at any age: its parent has read it, and nobody submits
// its ID.
func (q *Queue) isSpentStep(j *record) bool { return j.list == &q.retention.steps && !q.mustStay(j) }

// mayEvict lets a young record go only for accepted work. Its caller may still repeat the submission.
// An unread success is only spared, which uncovers the records behind it.
func (q *Queue) mayEvict(j *record) bool {
	return j.opts().depth > 0 || !q.isYoung(j) || q.ledger.roomBelow(stepMark) < 0
}

// hasUnreadResult is false for a function that returns nil or an empty struct.
func (j *record) hasUnreadResult() bool {
	if j.state != succeeded || j.read {
		return false
	}
	if j.resultLen() > len("null") {
		return true
	}
	result := string(j.readRun().decisive().Data)
	return result != "" && result != "null" && result != "{}"
}

// shedSteps deletes the steps of a young workflow that was cancelled, and spares its own record. A retry
// would run them again, so the record first gets the mark for which every release refuses one.
func (q *Queue) shedSteps(j *record) {
	j.leaveList()
	j.run.shed = true
	j.bytes = min(j.bytes, j.footprint+int32(j.data.len()))
	if q.index.childrenOf(j.id) != nil && !j.unwinding() {
		j.editFlow().Unwinding = true
		q.rewrite(j)
	}
	q.deleteChildren(j)
	q.spare(j)
	q.recount(j)
}

// evictAny is evictOldest for a submission that was refused.
func (q *Queue) evictAny(failedToo bool) bool {
	r := &q.retention
	switch {
	case failedToo && r.failed.head != nil && !q.isYoung(r.failed.head):
		q.expireEarly(r.failed.head)
	case q.evictOldest():
	case r.unread.head != nil:
		q.expireEarly(r.unread.head)
	default:
		return false
	}
	return true
}

// evictForSubmission follows the refusal of a commit with submissions, by the heap's guard or by the
// store. It expires what the commit lacks or one batch of records, whichever is more, and reports whether
// the commit is worth a second try.
func (q *Queue) evictForSubmission(b *batch, why StoreResult) bool {
	r, w := &q.retention, &q.journal
	if w.evicted || why == LowDisk { // deleting frees no disk space before the next snapshot
		return false
	}
	measure := func() (ended, failures, all int64) {
		if why == LowMemory {
			return q.ledger.account.ended() - q.ledger.account[forFailures], 0, q.ledger.account.total()
		}
		_, bytes := r.listed()
		return int64(bytes), int64(r.failed.bytes), max(q.storeLimit, q.charged)
	}
	before, _, _ := measure()
	needed := int64(b.bytes + len(b.jobs)*reservedBytes)
	wanted := max(2*needed, before/32)
	var lacking int64
	if why == Full { // steps may also have filled the last sixteenth, which no submission gets
		wanted += min(int64(r.steps.bytes), q.storeLimit/16)
		lacking = q.lackingRoom(b)
	}

	pending := len(w.deletions)
	var freed int64
	for range 2 * len(q.jobs) { // unread results are passed over once
		ended, failures, all := measure()
		deletions := len(w.deletions)
		isBatch := freed >= wanted || deletions-pending >= commitChanges
		enough := isBatch && freed >= lacking
		failedToo := failures > max(ended, all)/2 // they keep half of the store, whatever the backlog
		if enough || ended <= all/minorShare || !q.evictAny(failedToo) {
			break
		}
		if left, _, _ := measure(); len(w.deletions) > deletions { // a pinned record only leaves its list
			freed += ended - left
		}
	}
	if len(w.deletions) == pending {
		return false
	}
	w.evicted, w.freeing = true, len(w.deletions)
	// The heap is read only by a collection, so the guard would not see the room yet.
	w.unguarded = why == LowMemory && freed >= needed
	return true
}

// lackingRoom estimates how many bytes of records must go before the store takes a commit with
// submissions. It is zero if the commit would not fit without them either.
func (q *Queue) lackingRoom(b *batch) int64 {
	r := &q.retention
	padding := int64(q.journal.reserved * reservedBytes)
	// At worst, results have used all of the padding and the last sixteenth.
	lacking := int64(b.bytes+len(b.jobs)*entryOverhead) + padding + q.storeLimit/16

	_, ended := r.listed()
	if q.storeLimit > 0 {
		used := int64(ended+r.spared.bytes) + q.charged + int64(q.ids.weight)*storedIDBytes
		excess := used + padding - q.storeLimit/16*15
		kept := max(q.storeLimit/minorShare, int64(r.failed.bytes))
		if excess > int64(ended)-kept {
			return 0
		}
		lacking = min(lacking, excess)
	}
	return lacking + lacking/4 // an expired record leaves its ID behind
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

// lineUpFailure lets a failed job give way in its turn, unless open work needs it.
func (q *Queue) lineUpFailure(j *record) {
	if j.list == &q.retention.failed && j.usage == forFailures && j.heap == nil {
		cmp.Or(j.tenant(), q.ledger.launcher).intact.push(j, j.ended())
	}
}

// evictFailures keeps the failed jobs within their bounds.
func (q *Queue) evictFailures() {
	if q.ledger.account[forFailures] == 0 {
		return
	}
	for _, b := range q.ledger.tenants() {
		for n := 0; n < maxWork && q.ledger.hasExcessFailures(b) && q.shrinkFailure(b); n++ {
		}
	}

	bound := q.ledger.failureLimit()
	last := handOverMark
	if q.ledger.launcher.holder != nil {
		last = reserveMark
	}
	if q.retention.evictAt.IsZero() { // jobs that have begun grow without asking
		bound = min(bound, max(q.ledger.account[forFailures]+q.ledger.roomBelow(last), q.ledger.bytesAt(historyMark)))
	}
	q.shrinkFailuresTo(bound)
}

// yieldFailures makes room for accepted jobs that would otherwise stand still.
func (q *Queue) yieldFailures() {
	b := q.ledger.launcher
	mayFreeMemory := q.index.all.counts[running]+q.dispatch.offered > 0 && q.clock.Sub(b.moved) < reserveIdle
	if mayFreeMemory || !q.retention.evictAt.IsZero() {
		return
	}

	lacking := int64(math.MaxInt64)
	for _, line := range b.lines() {
		if line.len() == 0 || line.first().class().offered > 0 { // it would only wait for a slave next
			continue
		}
		if line.mark != beginMark && q.ledger.roomBelow(handOverMark) >= 0 {
			line.mark = reserveMark
		}
		lacking = min(lacking, line.first().neededBytes()-q.ledger.roomBelow(line.mark))
	}

	if floor := q.ledger.bytesAt(historyMark); lacking > 0 && lacking <= q.ledger.account[forFailures]-floor {
		forOthers := min(int64(b.waiting()-1)*placedBytes, q.ledger.bytesAt(1))
		q.shrinkFailuresTo(max(q.ledger.account[forFailures]-lacking-forOthers, floor))
	}
}

// shrinkFailuresTo trims all failed jobs before it expires those of the tenant that has most.
func (q *Queue) shrinkFailuresTo(bytes int64) {
	for n := 0; q.ledger.account[forFailures] > bytes; n++ {
		if n == maxWork {
			q.evictAgainAt(q.clock)
			return
		}
		b := q.mostFailures()
		if i := slices.IndexFunc(q.ledger.budgets, func(b *budget) bool { return b.intact.len() > 0 }); i >= 0 {
			b = q.ledger.budgets[i]
		}
		if !q.shrinkFailure(b) {
			if b.trimmed.len() > 0 {
				q.evictAgainAt(q.endOfYouth(b.trimmed.first()))
			}
			return
		}
	}
}

// mostFailures takes the jobs of no tenant for those of one more.
func (q *Queue) mostFailures() *budget {
	most, bytes, rest := q.ledger.launcher, int64(0), q.ledger.account[forFailures]
	for _, b := range q.ledger.tenants() {
		rest -= b.account[forFailures]
		if b.account[forFailures] > bytes && b.trimmed.len() > 0 {
			most, bytes = b, b.account[forFailures]
		}
	}
	if rest > bytes && q.ledger.launcher.trimmed.len() > 0 {
		return q.ledger.launcher
	}
	return most
}

// shrinkFailure trims a failed job of a budget, or else expires its oldest. It reports false if all are
// trimmed and young.
func (q *Queue) shrinkFailure(b *budget) bool {
	if b.intact.len() > 0 {
		j := b.intact.pop()
		b.trimmed.push(j, j.ended())
		q.trim(j)
		return true
	}
	if b.trimmed.len() == 0 || q.isYoung(b.trimmed.first()) {
		return false
	}

	j := b.trimmed.pop()
	if j.usage == forFailures && !q.index.hasFailedCleanup(j) {
		q.expireEarly(j)
	}
	return true
}

// trim drops the stack and the earlier attempts of a failed job. It keeps all that a retry needs.
func (q *Queue) trim(j *record) {
	r, before := j.run, j.footprint
	if j.template == nil || !j.template.stored {
		return
	}

	if report := envelope.ParseReport(r.decisive().Data); j.template.function && report != nil && report.Stack != "" {
		report.Stack = ""
		r.decisive().Data = report.Encode()
	}
	if !q.index.hasFailedSteps(j) {
		givenUp := slices.DeleteFunc(r.past, func(a attempt) bool { return !mayStillRun(a.state, a.message) })
		r.past = append([]attempt(nil), givenUp...)
	}

	q.recount(j)
	if j.footprint < before {
		j.detach()
		q.rewrite(j)
	}
}
