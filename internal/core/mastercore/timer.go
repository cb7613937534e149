package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/base/minheap"
)

// A moment is a time in nanoseconds since the core was created. It uses the monotonic clock reading
// where there is one, so a jump of the wall clock expires nothing. Zero means never.
type moment int64

type timerKind uint8

const (
	timerSlave timerKind = iota
	timerFramework
	timerCountDown
	timerRetry
	timerPrune
	timerBrake
	timerLease
	timerConfirm
	timerStandBy
	timerPlanner
	timerGrant
	timerContention
	timerDrain
	timerHeldKill
	timerAbsence
	timerFallback
	timerUnheard
	timerReturnBatch
	timerResume
	timerSlaveIDs
	timerOverruled
	timerVacantPorts
)

// timer is an entry of the timer heap. Timers are never cancelled: one is ignored if its owner's
// due moment has changed.
type timer struct {
	at   moment
	kind timerKind
	of   uint64
}

type timers struct {
	queue minheap.Heap[timer]
	seq   uint64
}

func (t *timers) set(kind timerKind, of uint64, at moment) {
	t.seq++
	t.queue.Push(minheap.Entry[timer]{Key: int64(at), Seq: t.seq, Value: timer{at, kind, of}}, nil)
}

// due takes out the next timer that has come up.
func (t *timers) due(now moment) (timer, bool) {
	if len(t.queue) == 0 || t.queue[0].Value.at > now {
		return timer{}, false
	}
	first := t.queue[0].Value
	t.queue.Remove(0, nil)
	return first, true
}

func (c *Core) setSlaveTimer(n uint32, s *slave, at moment) {
	s.due = at
	if at != 0 {
		c.timers.set(timerSlave, uint64(n), at)
	}
}

func (c *Core) setFrameworkTimer(n uint32, f *framework, at moment) {
	f.due = at
	if at != 0 {
		c.timers.set(timerFramework, uint64(n), at)
	}
}

// maxTimers bounds the timers that one Step works off; the rest waits for the next, which is due at
// once.
const maxTimers = 4096

func (c *Core) runTimers() {
	for range maxTimers {
		t, ok := c.timers.due(c.tick)
		if !ok {
			return
		}
		switch t.kind {
		case timerSlave:
			if s := c.slaves.mut(uint32(t.of)); s.due == t.at {
				c.handleSlaveTimer(uint32(t.of), s)
			}
		case timerFramework:
			if f := c.frameworks.mut(uint32(t.of)); f.due == t.at {
				c.handleFrameworkTimer(uint32(t.of), f)
			}
		case timerCountDown:
			c.recordFailoverTimeLeft(t.at)
		case timerRetry:
			c.retry(t.of)
		case timerPrune:
			c.prune()
			c.reclaimMemory()
		case timerBrake:
			c.releaseBrake()
		case timerLease:
			if s := c.slaves.mut(uint32(t.of)); s.leaseDue == t.at {
				c.handleLeaseTimer(uint32(t.of), s)
			}
		case timerStandBy:
			if f := c.frameworks.mut(uint32(t.of)); f.standbyDue == t.at {
				c.handleStandbyTimer(uint32(t.of), f, time.Duration(c.tick-t.at))
			}
		case timerPlanner:
			c.handlePlanningTimer(t.of)
		case timerGrant:
			c.handleGrantTimer(t.of)
		case timerContention:
			c.checkContention()
		case timerDrain:
			if s := c.slaves.mut(uint32(t.of)); s.extra != nil && s.extra.drainDue == t.at {
				c.continueDrain(uint32(t.of), s)
			}
		case timerAbsence:
			if c.absences.due == t.at {
				c.recordAbsences()
			}
		case timerFallback:
			c.expireFallback()
		case timerUnheard:
			c.endUnheard(c.slaves.get(uint32(t.of)).info.ID)
		case timerReturnBatch:
			c.endReturnBatch()
		case timerResume:
			c.resumeByItself()
		case timerSlaveIDs:
			c.endSlaveIDWait()
		case timerOverruled:
			c.followOverruled()
		case timerVacantPorts:
			c.followVacantPorts()
		case timerHeldKill:
			c.retryHeldKill(uint32(t.of), t.at)
		case timerConfirm:
			if c.confirm.timer == t.at {
				c.confirm.timer = 0
				c.proposeConfirmation()
			}
		}
	}
}
