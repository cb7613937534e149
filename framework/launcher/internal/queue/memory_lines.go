package queue

import (
	"cmp"
	"slices"
	"time"
)

const (
	// wakeEvery is how often free memory is handed out. The jobs that got it need time to use it.
	wakeEvery = 500 * time.Millisecond
	// beginBytes is about what a record grows by when its job runs.
	beginBytes = runBytes + 2*partBytes
)

// claimants are the jobs that want room in a budget, and those that may have to give it up.
type claimants struct {
	top *record // of the tree that has the budget; else nil

	steps    heap      // children and members that have not begun, the oldest workflow's first
	parents  heap      // whose next children do not fit, likewise
	topLevel heap      // that have not begun, by priority
	moved    time.Time // when a job last got memory, or the first began to wait

	holder *record   // the parent that has the reserve, or nil
	drawn  time.Time // when it last used that
	stale  bool      // the reserve may have to move

	// firstHolder got the reserve when it last passed from one branch to another.
	firstHolder *record

	// These have the failed jobs that may give way, oldest first. The launcher's lack those of tenants.
	intact, trimmed heap
}

// A line is one of a budget's heaps, with the mark below which its jobs go on.
type line struct {
	*heap
	mark mark
}

func (b *claimants) lines() [3]line {
	return [...]line{{&b.steps, stepMark}, {&b.parents, childMark}, {&b.topLevel, beginMark}}
}

func (b *claimants) waiting() int { return b.steps.len() + b.parents.len() + b.topLevel.len() }

// lines has the state of waiting for memory that belongs to no budget.
type lines struct {
	attempts heap      // of any job, until young records have gone; by priority
	slotted  []*record // have joined a line in this step, and still have their key's slot
	wakeAt   time.Time // zero while no job waits
}

// waitsIn reports whether a job is in a budget's line for this wait.
func (j *record) waitsIn(b *budget, w wait) bool { return j.wait == w && j.budget == b }

// A memoryShortage is errNoRoom for children that need so many bytes.
type memoryShortage int32

func (memoryShortage) Error() string { return "the queue has no memory for more jobs" }
func (memoryShortage) Unwrap() error { return errNoRoom }

// neededBytes returns what a job in a line waits for.
func (j *record) neededBytes() int64 {
	if j.wait == waitRoom {
		return int64(j.run.needs)
	}
	return beginBytes
}

// awaitsEviction reports whether memory is nearly used up, and time alone will free some.
func (q *Queue) awaitsEviction() bool {
	return !q.retention.evictAt.IsZero() && q.ledger.roomBelow(handOverMark) < 0
}

// A verdict says whether a job that is ready gets the memory for its next attempt.
type verdict struct {
	waits bool
	short *budget   // that lacks the room; nil if it waits for evictions
	draws []*budget // whose reserves let it pass
}

func (q *Queue) judge(j *record) (v verdict) {
	r := &q.reserve
	for _, b := range r.budgetsOf(j) {
		if b == nil {
			continue
		}
		if r.resultNeedsIt(b, j) { // even if it has begun, since it is its end that fills the store
			if !r.takesResults(b) || !r.isHeldBy(b, q.jobs.parentOf(j)) {
				return verdict{waits: true, short: b, draws: v.draws}
			}
			v.draws = append(v.draws, b)
		}

		switch {
		case r.roomIn(b, beginMark) >= 0 || q.jobs.withinCleanup(j):
		case b.top != nil && q.jobs.parentOf(j) == b.top: // it is no step of a nested workflow
		case q.awaitsEviction():
			return verdict{waits: true, draws: v.draws}
		case j.begun() || len(j.opts().after) > 0: // its end releases the records of its dependencies
		case j.hasParent() && r.roomIn(b, stepMark) >= 0:
		case j.hasParent() && r.isHeldBy(b, q.jobs.parentOf(j)):
			v.draws = append(v.draws, b)
		default:
			return verdict{waits: true, short: b, draws: v.draws}
		}
	}
	return v
}

// awaitMemory lines a job up. The stored delay of a parent is for the next leader.
func (q *Queue) awaitMemory(j *record) {
	if j.wait == waitRoom {
		j.budget = cmp.Or(q.reserve.claimForChildren(j, j.neededBytes()), q.ledger.launcher)
	} else {
		j.budget = q.judge(j).short
	}
	if j.slot {
		q.lines.slotted = append(q.lines.slotted, j)
	}

	switch b := j.budget; {
	case b == nil:
		q.lines.attempts.pushByPriority(j)
	case j.wait == waitMemory && !j.hasParent():
		b.topLevel.pushByPriority(j)
	default:
		line := &b.steps
		if j.wait == waitRoom {
			line = &b.parents
		}
		line.push(j, int64(q.jobs.topLevelOf(j).seq))
		b.stale = b.stale || b.holder == nil || b.holder == j || b.holder == q.jobs.parentOf(j)
	}
}

// serveLines runs at the end of each step.
func (q *Queue) serveLines() {
	m := &q.lines
	due := q.passed(m.wakeAt)
	if due {
		m.wakeAt = time.Time{}
		q.yieldFailures()
		for n := 0; n < maxWork && m.attempts.len() > 0 && !q.awaitsEviction(); n++ {
			q.leaveLine(q.ledger.launcher, m.attempts.first())
		}
	}
	for _, b := range q.reserve.budgets() {
		if due {
			q.handOutMemory(b)
		}
		if holder := q.reserve.move(b, due); holder != nil {
			q.wakeBranch(b, holder)
		}
	}

	// A job that has begun may need the slot. Freeing it at once would recurse through a key's backlog.
	for i := 0; i < len(m.slotted); i++ {
		if j := m.slotted[i]; j.wait == waitMemory {
			q.limits.vacate(j)
		}
	}
	m.slotted = nil

	for _, b := range q.reserve.budgets() {
		if b.waiting()+m.attempts.len() == 0 {
			b.moved = time.Time{}
			continue
		}
		if b.moved.IsZero() {
			b.moved = q.clock
		}
		if m.wakeAt.IsZero() {
			m.wakeAt = q.clock.Add(wakeEvery)
		}
	}
}

// handOutMemory wakes as many jobs as fit below the marks of their lines.
func (q *Queue) handOutMemory(b *budget) {
	var promised int64
	for _, line := range b.lines() {
		for n := 0; n < maxWork && line.len() > 0; n++ {
			j := line.first()
			if promised+j.neededBytes() > q.reserve.roomIn(b, line.mark) {
				break
			}
			promised += j.neededBytes()
			q.leaveLine(b, j)
		}
	}
}

// wakeBranch wakes the jobs that have waited for a holder to get the reserve.
func (q *Queue) wakeBranch(b *budget, holder *record) {
	for _, child := range q.index.childrenIn(holder, 1<<waiting) {
		if child.waitsIn(b, waitMemory) && q.reserve.takesResults(b) {
			q.leaveLine(b, child)
		}
	}
	if q.reserve.fits(b, holder) {
		q.leaveLine(b, holder)
	}
}

func (q *Queue) leaveLine(b *budget, j *record) {
	if j.wait == waitRoom {
		j.run.notBefore = 0
	}
	b.moved = q.clock
	q.advance(j)
}

// shortenHistory keeps the records of jobs that fail again and again from growing while memory is low.
// A retry of a workflow with failed steps may need its history.
func (q *Queue) shortenHistory(j *record) {
	r := j.run
	dispensable := len(r.past) > 0 && !mayStillRun(r.past[0].state, r.past[0].message)
	if dispensable && q.mustNotGrow(j) && !q.index.hasFailedSteps(j) {
		r.past = slices.Delete(r.past, 0, 1)
	}
}

func (q *Queue) mustNotGrow(j *record) bool {
	return q.ledger.roomBelow(beginMark) < 0 || q.ledger.isOverShare(j.tenant()) || q.stuck.isClogged(j.workflow().name())
}
