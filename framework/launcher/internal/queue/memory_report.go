package queue

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// checkMemory refuses new jobs that do not fit, or that call a clogged function.
func (q *Queue) checkMemory(items []item) error {
	if need := q.newFootprint(items); need > 0 && need > q.ledger.roomToSubmit() {
		q.noteLowMemory()
		return q.cfg.ErrMemory
	}
	for i := 0; i < len(items) && len(q.stuck.families) > 0; i++ {
		if name := NameOf(items[i].member(0)); q.stuck.isClogged(name) && q.jobs[items[i].ID()] == nil {
			return fmt.Errorf("%w; only %q is refused: its parked calls, endless retries and failed clean-ups take over a quarter of the room",
				q.cfg.ErrMemory, name)
		}
	}
	return nil
}

// MemoryLow is the effect that says what the lack of memory holds up, whenever that changes.
type MemoryLow struct {
	// Refusing says that submissions are refused, or were a moment ago.
	Refusing bool
	// Stalled counts the jobs that wait for memory, once none of them has got any for a long time.
	// Holder is then the workflow that has the reserve, if any.
	Stalled int
	Holder  string
	// Expired counts the failed jobs that have lately expired for lack of memory or other room.
	Expired int
	// OverShare has the roles of the tenants whose work waits for their own shares of memory, and
	// OverStore of the store.
	OverShare, OverStore []string
	// Clogged has the functions whose stuck calls keep new ones out.
	Clogged []string
}

func (MemoryLow) effect() {}

// A memoryReport collects the next MemoryLow, Shortened and IDsForgotten.
type memoryReport struct {
	refused     time.Time
	expired     int
	expiredAt   time.Time
	shortened   Shortened
	shortenedAt time.Time // of the last report that was not zero

	idsKept        time.Duration
	idsForgottenAt time.Time
}

func (q *Queue) noteLowMemory() {
	q.lowMemory.refused = q.clock
	q.reportMemory()
}

// reportMemory runs with each sweep.
func (q *Queue) reportMemory() {
	now := MemoryLow{Refusing: q.ledger.roomToSubmit() < 0 || q.clock.Sub(q.lowMemory.refused) < pacedMemory}
	// Until then the wait may be for young records, which go by themselves.
	longest := min(q.cfg.KeepAtLeast, time.Minute) + reserveIdle
	if b := q.ledger.launcher; !b.moved.IsZero() && q.clock.Sub(b.moved) > longest {
		now.Stalled = b.waiting() + q.lines.attempts.len()
		if b.holder != nil {
			now.Holder = b.holder.id
		}
	}

	if q.clock.Sub(q.lowMemory.expiredAt) >= message.ProblemEventTime {
		q.lowMemory.expired = 0
	}
	now.Expired = q.lowMemory.expired
	for _, b := range q.ledger.tenants() {
		// A short wait for the store is usual, since steps reserve far more than most results take.
		waitsForStore := q.ledger.waitsForStore(b)
		standsStill := waitsForStore && q.clock.Sub(b.moved) > reserveIdle
		if standsStill || b.stored.open() > q.ledger.storeShareOf(b) {
			now.OverStore = append(now.OverStore, b.role)
		} else if q.ledger.isOverShare(b) || b.waiting() > 0 && !waitsForStore {
			now.OverShare = append(now.OverShare, b.role)
		}
	}
	now.Clogged, _ = q.stuck.clogged()
	if len(now.OverStore) > 0 { // an operator may have raised the limit
		q.effect(ReadLimit{})
	}
	q.report(now)
}

// Shortened says that records expire before their time, for lack of room. Kept is the lowest age at
// which one did lately, and Promised what it should have reached. The zero value says that none has
// for a while.
type Shortened struct{ Kept, Promised time.Duration }

func (Shortened) effect() {}

// expireEarly is expireJob for a record that has not reached its age.
func (q *Queue) expireEarly(j *record) {
	q.expireJob(j)
	if !j.deleting {
		return
	}

	s := Shortened{Kept: time.Duration(max(q.now-j.ended(), 0)), Promised: q.cfg.KeepFor}
	if j.state == failed && !j.isStep() { // a workflow that has succeeded owes nothing
		s.Promised = q.cfg.KeepFailedFor
		q.lowMemory.expired++
		q.lowMemory.expiredAt = q.clock
	}
	next := &q.lowMemory.shortened
	lowest := next.Promised == 0 || s.Kept < next.Kept
	if !j.hasParent() && s.Kept < s.Promised && lowest { // nobody submits the IDs of children and members
		*next = s
	}
}

// reportShortened runs with each sweep.
func (q *Queue) reportShortened() {
	switch r := &q.lowMemory; {
	case r.shortened.Promised != 0:
		q.effect(r.shortened)
		r.shortened, r.shortenedAt = Shortened{}, q.clock
	case !r.shortenedAt.IsZero() && q.clock.Sub(r.shortenedAt) >= message.ProblemEventTime:
		q.effect(Shortened{})
		r.shortenedAt = time.Time{}
	}
}
