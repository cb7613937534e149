package queue

import (
	"slices"
	"time"
)

const (
	// wakeEvery is how often free memory is handed out. The jobs that got it need time to use it.
	wakeEvery = 500 * time.Millisecond
	// reserveIdle is how long a workflow keeps the reserve without drawing on it.
	reserveIdle = 30 * time.Second
	// beginBytes is about what a record grows by when its job runs.
	beginBytes = runBytes + 2*partBytes
)

// lines holds the accepted jobs that wait for memory. Workflows that each had a part of their children
// could fill it, and none would end. So one at a time may go beyond the marks, into the reserve.
type lines struct {
	steps    heap // children and members that have not begun, the oldest workflow's first
	parents  heap // whose next children do not fit, likewise
	topLevel heap // that have not begun, by priority
	attempts heap // of any job, until young records have gone; by priority

	holder *record   // the top-level job whose family has the reserve, or nil
	drawn  time.Time // when it last used that

	slotted []*record // have joined a line in this step, and still have their key's slot
	wakeAt  time.Time // zero while no job waits
	moved   time.Time // when a job last got memory, or the first began to wait
}

func (l *lines) waiting() int {
	return l.steps.len() + l.parents.len() + l.topLevel.len() + l.attempts.len()
}

// need returns the bytes that a job in a line waits for.
func (l *lines) need(j *record) int64 {
	if j.wait == waitRoom {
		return int64(j.run.needs)
	}
	return beginBytes
}

// A memoryShortage is errNoRoom for children that need so many bytes.
type memoryShortage int32

func (memoryShortage) Error() string { return "the queue has no memory for more jobs" }
func (memoryShortage) Unwrap() error { return errNoRoom }

func (q *Queue) topLevelOf(j *record) *record {
	for up := q.parentOf(j); up != nil; up = q.parentOf(j) {
		j = up
	}
	return j
}

// drawsOnReserve reports whether a job's family has the reserve.
func (q *Queue) drawsOnReserve(j *record) bool {
	l := &q.lines
	if l.holder != q.topLevelOf(j) {
		return false
	}
	l.drawn, l.moved = q.clock, q.clock
	return true
}

// childrenFit reports whether a parent may add children or members of this size.
func (q *Queue) childrenFit(parent *record, bytes int64) bool {
	if bytes == 0 || bytes <= q.roomBelow(childMark) || q.withinCleanup(parent) {
		return true
	}
	return bytes <= q.roomBelow(reserveMark) && q.drawsOnReserve(parent)
}

// awaitMemory lines a job up. The stored delay of a parent is for the next leader.
func (q *Queue) awaitMemory(j *record) {
	l, top := &q.lines, q.topLevelOf(j)
	if j.wait == waitRoom {
		if l.holder == top { // another workflow may be able to end without more children
			l.holder = nil
		}
		l.parents.push(j, int64(top.seq))
	} else if line := q.memoryLine(j); line == &l.steps {
		line.push(j, int64(top.seq))
	} else {
		line.pushByPriority(j)
	}
	if j.slot {
		l.slotted = append(l.slotted, j)
	}
}

// awaitsEviction reports whether memory is nearly used up, and time alone will free some.
func (q *Queue) awaitsEviction() bool {
	return q.roomBelow(handOverMark) < 0 && !q.retention.evictAt.IsZero()
}

// memoryLine returns the line in which a job must wait for its next attempt, or nil.
func (q *Queue) memoryLine(j *record) *heap {
	switch l := &q.lines; {
	case q.roomBelow(beginMark) >= 0 || q.withinCleanup(j):
	case q.awaitsEviction():
		return &l.attempts
	case j.begun() || len(j.opts().after) > 0: // its end releases the records of its dependencies
	case j.opts().parent == "":
		return &l.topLevel
	case q.roomBelow(stepMark) < 0 && !q.drawsOnReserve(j):
		return &l.steps
	}
	return nil
}

// serveLines runs at the end of each step.
func (q *Queue) serveLines() {
	l := &q.lines
	if l.holder != nil && (l.holder.settled() || l.holder.refused) {
		l.holder = nil
	}
	if q.passed(l.wakeAt) {
		l.wakeAt = q.clock.Add(wakeEvery)
		q.handOutMemory()
	}
	q.assignReserve()
	// A job that has begun may need the slot. Freeing it at once would recurse through a key's backlog.
	for i := 0; i < len(l.slotted); i++ {
		if j := l.slotted[i]; j.wait == waitMemory {
			q.vacateKey(j)
		}
	}
	l.slotted = nil
	switch {
	case l.waiting() == 0:
		l.wakeAt = time.Time{}
	case l.wakeAt.IsZero():
		l.wakeAt, l.moved = q.clock.Add(wakeEvery), q.clock
	}
}

// handOutMemory wakes as many jobs as fit below the marks of their lines.
func (q *Queue) handOutMemory() {
	l := &q.lines
	var promised int64
	serve := func(line *heap, m mark) {
		for n := 0; n < maxWork && line.len() > 0; n++ {
			j := line.first()
			if promised+l.need(j) > q.roomBelow(m) {
				return
			}
			promised += l.need(j)
			q.leaveLine(j)
		}
	}
	for n := 0; n < maxWork && l.attempts.len() > 0 && !q.awaitsEviction(); n++ {
		q.leaveLine(l.attempts.first())
	}
	serve(&l.steps, stepMark)
	serve(&l.parents, childMark)
	serve(&l.topLevel, beginMark)
	if l.holder != nil {
		q.wakeFamily(l.holder, q.roomBelow(reserveMark)-promised)
	}
}

func (q *Queue) leaveLine(j *record) {
	if j.wait == waitRoom {
		j.run.notBefore = 0
	}
	q.lines.moved = q.clock
	q.advance(j)
}

// assignReserve gives a free reserve to the oldest workflow that can go on with it. One that sleeps or
// is paused loses it, while enough is left for the next.
func (q *Queue) assignReserve() {
	l := &q.lines
	if l.holder != nil && (q.clock.Sub(l.drawn) < reserveIdle || q.roomBelow(handOverMark) < 0) {
		return
	}
	line := &l.steps
	parentFits := l.parents.len() > 0 && l.need(l.parents.first()) <= q.roomBelow(reserveMark)
	if parentFits && (line.len() == 0 || l.parents.before(line)) {
		line = &l.parents
	}
	if line.len() > 0 {
		l.holder, l.drawn = q.topLevelOf(line.first()), q.clock
		q.wakeFamily(l.holder, q.roomBelow(reserveMark))
	}
}

// wakeFamily wakes the steps below a job, and the parents that fit. It returns the room that is left.
func (q *Queue) wakeFamily(j *record, room int64) int64 {
	for _, child := range q.childrenIn(j, allStates) { // an ended child may have open ones
		room = q.wakeFamily(child, room)
	}
	l := &q.lines
	if j.canStart() && (j.wait == waitMemory && q.memoryLine(j) == nil || j.wait == waitRoom && l.need(j) <= room) {
		room -= l.need(j)
		q.leaveLine(j)
	}
	return room
}

// shortenHistory keeps the records of jobs that fail again and again from growing while memory is low.
// A retry of a workflow with failed steps may need its history.
func (q *Queue) shortenHistory(j *record) {
	r := j.run
	if len(r.past) == 0 || q.roomBelow(beginMark) >= 0 || q.hasFailedSteps(j) {
		return
	}
	if !mayStillRun(r.past[0].state, r.past[0].message) {
		r.past = slices.Delete(r.past, 0, 1)
	}
}
