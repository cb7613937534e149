package slavecore

import (
	"math"
	"time"

	"github.com/meros-project/meros/internal/base/minheap"
)

type timerKind uint8

const (
	timerRegister   timerKind = iota + 1 // attempt to register again
	timerPing                            // the master is silent
	timerRetry                           // of a task's stream
	timerKill                            // the grace of a kill is over
	timerCompletion                      // MaxCompletion is over
	timerExecutor                        // an executor did not subscribe, or did not end, in time
	timerOperation                       // of an operation's stream
	timerStop                            // StopTimeout is over
	timerHealth                          // a task's health check is due
	timerCheck                           // a task's check is due
	timerRenew                           // ask for leases again
	timerExpiry                          // launches that were not started expire
	timerLease                           // a lease has run out
	timerUptime                          // a task has been up for its minimum time
	timerWarning                         // a task's time limit is near
	timerWindow                          // updates wait for room in a window
	timerNodeStop                        // a phase of a nodeStop is over
	timerRecheck                         // a service's failed health check is repeated
)

// A timer is one entry of the core's ordered timers. It belongs to its owner, which arms and stops
// it.
type timer struct {
	at   int64  // when to fire, or never
	seq  uint64 // breaks ties in the order of arming
	pos  int    // in the heap, from 1; zero: not there
	kind timerKind
	task *task
	exec *executor
	op   *operation
}

const never = math.MaxInt64

func (t *timer) armed() bool { return t.pos != 0 && t.at != never }

// timers is a binary heap ordered by time, then by arming. Postponing and pausing are lazy: the
// timer keeps its slot until that reaches the top. Most retries are cancelled long before they are
// due, and most messages from the master postpone the ping timeout.
type timers struct {
	base time.Time // times are nanoseconds since then
	heap minheap.Heap[*timer]
	seq  uint64
}

// slot returns the heap entry for t's present time. The entry in the heap may have an earlier one.
func (t *timer) slot() minheap.Entry[*timer] {
	return minheap.Entry[*timer]{Key: t.at, Seq: t.seq, Value: t}
}

func timerMoved(t *timer, i int) { t.pos = i + 1 }

// arm sets t to fire at the given time, whether or not it was armed.
func (h *timers) arm(t *timer, at time.Time) {
	h.seq++
	t.at, t.seq = int64(at.Sub(h.base)), h.seq
	switch s := t.slot(); {
	case t.pos == 0:
		h.heap.Push(s, timerMoved)
	case s.Before(&h.heap[t.pos-1]):
		h.heap.Replace(t.pos-1, s, timerMoved)
	}
}

// pause disarms t but keeps its slot, because it is likely to be armed again.
func (h *timers) pause(t *timer) { t.at = never }

// stop disarms t and lets go of it.
func (h *timers) stop(t *timer) {
	if t == nil || t.pos == 0 {
		return
	}
	h.heap.Remove(t.pos-1, timerMoved)
	t.pos = 0
}

// first returns the next timer to fire, or nil. It moves postponed and paused timers out of the
// way.
func (h *timers) first() *timer {
	for len(h.heap) > 0 {
		t := h.heap[0].Value
		switch {
		case h.heap[0].Seq == t.seq && t.at != never:
			return t
		case t.at == never:
			h.stop(t)
		default:
			h.heap.Replace(0, t.slot(), timerMoved)
		}
	}
	return nil
}

// due removes and returns the first timer that has come, or nil.
func (h *timers) due(now time.Time) *timer {
	t := h.first()
	if t == nil || t.at > int64(now.Sub(h.base)) {
		return nil
	}
	h.stop(t)
	return t
}

// next returns when the first timer fires, or zero. It is exact only after a call of first or due.
func (h *timers) next() time.Time {
	if len(h.heap) == 0 {
		return time.Time{}
	}
	return h.base.Add(time.Duration(h.heap[0].Key))
}
