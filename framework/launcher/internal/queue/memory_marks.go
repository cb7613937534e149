package queue

import "time"

// A mark is a percentage of Config.Memory. Each kind of work stops at a lower mark than the work that
// it leads to, so what was accepted can end.
type mark int64

const (
	// historyMark is the room that ended jobs keep beside any backlog. It is not part of the load.
	historyMark mark = 5

	evictMark    mark = 50 // ended records give way
	submitMark   mark = 68 // submissions are refused
	beginMark    mark = 74 // top-level jobs do not begin, since a record grows when its job runs
	childMark    mark = 79 // children and members are not added
	stepMark     mark = 84 // nor do they begin
	handOverMark mark = 88 // an idle workflow keeps the reserve, and all attempts wait for evictions
	reserveMark  mark = 95 // the end of the reserve

	// unlimited is the default of Config.Memory.
	unlimited = 1 << 50
)

func (q *Queue) bytesAt(m mark) int64 { return q.cfg.Memory / 100 * int64(m) }

// load is what counts against the marks.
func (q *Queue) load() int64 {
	return q.account.total() - min(q.account.ended(), q.bytesAt(historyMark))
}

// roomBelow returns the bytes that accepted work may add. A backlog that was accepted with more memory
// must still be worked off, so its excess is left out.
func (q *Queue) roomBelow(m mark) int64 {
	excess := max(q.account[forBacklog]-q.bytesAt(submitMark), 0)
	return q.bytesAt(m) + excess - q.load()
}

// roomToSubmit returns the bytes that submissions may add.
func (q *Queue) roomToSubmit() int64 { return q.bytesAt(submitMark) - q.load() }

// checkMemory refuses a request whose new jobs do not fit.
func (q *Queue) checkMemory(r *Request) error {
	need := q.newFootprint(r.items)
	if need == 0 || need <= q.roomToSubmit() {
		return nil
	}
	q.noteLowMemory()
	return q.cfg.ErrMemory
}

// MemoryLow is the effect that says what the lack of memory holds up, whenever that changes.
type MemoryLow struct {
	// Refusing says that submissions are refused, or were a moment ago.
	Refusing bool
	// Stalled counts the jobs that wait for memory, once none of them has got any for a long time.
	// Holder is then the workflow that has the reserve, if any.
	Stalled int
	Holder  string
}

func (MemoryLow) effect() {}

// A memoryReport collects the next MemoryLow.
type memoryReport struct {
	last    *MemoryLow // nil before the first
	refused time.Time
}

func (q *Queue) noteLowMemory() {
	q.lowMemory.refused = q.clock
	q.reportMemory()
}

// reportMemory runs with each sweep.
func (q *Queue) reportMemory() {
	now := MemoryLow{Refusing: q.roomToSubmit() < 0 || q.clock.Sub(q.lowMemory.refused) < pacedMemory}
	// Until then the wait may be for young records, which go by themselves.
	longest := min(q.cfg.KeepAtLeast, time.Minute) + reserveIdle
	if l := &q.lines; l.waiting() > 0 && q.clock.Sub(l.moved) > longest {
		now.Stalled = l.waiting()
		if l.holder != nil {
			now.Holder = l.holder.id
		}
	}
	if last := q.lowMemory.last; last == nil || *last != now {
		q.lowMemory.last = &now
		q.effect(now)
	}
}
