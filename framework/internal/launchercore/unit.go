package launchercore

import (
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// A phase says whether a unit waits, backs off or is placed.
type phase uint8

const (
	waiting    phase = iota // in the queue
	backingOff              // until its delay is over
	placed                  // launched
)

var phases = [...]string{waiting: "waiting", backingOff: "resting", placed: "placed"}

// A unit is a task or a group, and is placed as a whole. It is in Core.queue exactly while its
// phase is waiting, and in Core.timers exactly while timerAt is set.
type unit struct {
	id        string
	group     bool
	seq       uint64
	workflow  uint64 // Seniority.Place
	priority  int
	backoff   string // Task.Backoff; empty if the unit has its own delay
	retry     core.Retry
	role      string
	members   []*member
	preempt   bool
	evictions uint8 // up to MaxEvictions
	gated     bool  // a durable queue decides when attempts begin; see gate.go
	parked    bool  // it backs off until that queue releases it
	wrap      Wrap  // for the next attempt; may be nil

	carried *envelope.Attempt // what a function without a queue has left for its next attempt; see sleep.go
	asleep  bool              // it backs off for a sleep of that function

	appendsRetries bool // see Restored.AppendsRetries
	checksFields   bool // see Restored.ChecksFields
	mayShareSlot   bool // see Restored.MayShareSlot

	endWithFirst bool
	requeued     int // the attempt that was ended by Requeued, or 0

	submitted  time.Time
	demand     *demand   // while it waits and the master plans
	prev, next *unit     // in its demand
	kind       *seatKind // while it waits and may take a seat

	phase         phase
	attempt       int
	failures      int
	losses        int
	memoryRetries int                            // how often its members' memory has grown
	unfitSlaves   *[maxUnfitSlaves]offer.SlaveID // those that took the blame for a failure; nil if none has
	since         time.Time                      // when it began to wait or back off
	until         time.Time                      // the end of its backoff
	backoffReason string                         // why it backs off
	cause         *member                        // the member whose end ended the attempt; nil if all succeeded
	history       *history
	suspect       bool // it may have crashed a warm worker
	crashes       int  // crashes of warm workers that ran it
	unsure        bool // see Restored.Unsure
	killed        bool
	release       bool      // see Killed
	killedAt      time.Time // when it was killed, or the last subscription since
	policy        *offer.KillPolicy
	waitReason    string // why it lacks offers, for Explain
	timerAt       time.Time
	killAt        time.Time // when the kill is repeated
	reconcileAt   time.Time // when it is reconciled if no status has come

	first member     // members[0], inline because most units have one member
	only  [1]*member // the backing array of members for such a unit
}

// A member is one task of a unit.
type member struct {
	unit     *unit
	task     *core.Task
	class    *class
	setIndex int // its position in set.placed plus 1; zero if it is not placed

	at               core.Placed // the current or last attempt
	build            string      // see Outcome.Build
	lastUUID         offer.UUID  // the last status applied, to ignore repeats
	state            offer.State
	discounted       operatorSet       // of the constraints that ignore it
	hasStatus        bool              // a status other than TASK_UNKNOWN has arrived
	ran              bool              // the attempt has reached TASK_RUNNING
	alone            bool              // it has a warm worker to itself
	ended            bool              // the attempt has ended
	ending           bool              // it was killed because another member failed
	volumesExist     bool              // its volumes certainly exist on task.Home
	keepsHome        bool              // see Saved.KeepHome
	lookingUp        bool              // the master has yet to say whether they exist
	tidied           []offer.SlaveID   // that were asked to destroy empty volumes with its ID
	wipe             bool              // its volumes are destroyed when it has ended
	status           *offer.Status     // how it has ended
	unreachableSince time.Time         // when it became unreachable; zero if it is reachable
	old              *replacedAttempt  // the attempt that this one replaces, while it may still come back
	reservation      *foundReservation // of a resident task
}

// isLive reports whether there is an attempt that has not ended.
func (m *member) isLive() bool { return m.at.Task != "" && !m.ended }

// A replacedAttempt was given up, and may still run.
type replacedAttempt struct {
	at     core.Placed
	task   offer.TaskID
	group  string
	member *member // the member that may resume it; nil once another attempt has taken its place
	lease  time.Duration
	seq    uint64
	policy *offer.KillPolicy
}

// A queueEntry is a unit in the queue. It has copies of the keys, so that a comparison reads no
// unit.
type queueEntry struct {
	priority int
	place    uint64
	seq      uint64
	unit     *unit
}

func (u *unit) queueEntry() queueEntry { return queueEntry{u.priority, u.place(), u.seq, u} }

// before is the order of the queue.
func (t queueEntry) before(o queueEntry) bool {
	if t.priority != o.priority {
		return t.priority > o.priority
	}
	if t.place != o.place {
		return t.place < o.place
	}
	return t.seq < o.seq
}

// A unitTimer is the time at which a unit has something due.
type unitTimer struct {
	at   time.Time
	seq  uint64
	unit *unit
}

func (u *unit) timerEntry() unitTimer { return unitTimer{u.timerAt, u.seq, u} }

func (a unitTimer) before(o unitTimer) bool {
	if !a.at.Equal(o.at) {
		return a.at.Before(o.at)
	}
	return a.seq < o.seq
}

func lessReplaced(a, b *replacedAttempt) bool { return a.seq < b.seq }

// attemptID returns the ID of a task's nth attempt.
func attemptID(id offer.TaskID, n int) offer.TaskID {
	if n <= 1 {
		return id
	}
	return id + "." + offer.TaskID(strconv.Itoa(n))
}

// setTimer sets the unit's timer to the earliest of the things that are due for it.
func (c *Core) setTimer(u *unit) {
	var at time.Time
	sooner := func(t time.Time) {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	if u.phase == backingOff {
		sooner(u.until)
	}
	if u.phase == placed {
		sooner(u.killAt)
		sooner(u.reconcileAt)
		for _, m := range u.members {
			sooner(m.giveUpAt(c))
		}
	}
	sooner(u.historyDue())
	if at.Equal(u.timerAt) {
		return
	}
	if !u.timerAt.IsZero() {
		c.timers.Delete(u.timerEntry())
	}
	u.timerAt = at
	if !at.IsZero() {
		c.timers.Load(u.timerEntry()) // most come in their order
	}
}

// enqueue puts a unit in the queue, or has it back off first if until is in the future. After
// describes the reason for Explain.
func (c *Core) enqueue(u *unit, until time.Time, after string) {
	u.since, u.until, u.backoffReason, u.waitReason = c.now, until, after, ""
	if until.After(c.now) {
		u.phase = backingOff
	} else {
		c.markWaiting(u)
	}
	c.setTimer(u)
}

// markWaiting puts a unit into the queue.
func (c *Core) markWaiting(u *unit) {
	u.wake()
	u.phase = waiting
	c.queue.Load(u.queueEntry()) // most come in their order
	c.roles[u.role].addWaiting(1)
	c.beginPreference(u)
	c.joinDemand(u)
	c.joinKind(u)
}

// markPlaced takes a unit whose members all have a slave out of the queue.
func (c *Core) markPlaced(u *unit) {
	c.dequeue(u)
	u.phase = placed
}

// dequeue takes a unit out of the queue, if it is in it.
func (c *Core) dequeue(u *unit) {
	if u.phase == waiting {
		c.queue.Delete(u.queueEntry())
		c.roles[u.role].waiting--
		c.leaveDemand(u)
		u.leaveKind()
		c.endLastRetryWait(u)
	}
}

// outcome returns an outcome with the fields that every kind has.
func (m *member) outcome(k core.Kind) core.Outcome {
	o := core.Outcome{Kind: k, Task: m.task.Task.ID, Placed: m.at, Failures: m.unit.failures, Losses: m.unit.losses,
		MemoryRetries: m.unit.memoryRetries, Build: m.build}
	if m.unit.group {
		o.Group = m.unit.id
	}
	return o
}
