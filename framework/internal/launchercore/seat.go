package launchercore

import (
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// During a burst, quick warm calls follow each other in a slot: one task with the resources of one call.
// The core's name for it is seat, since its slots are offers. Each call remains an attempt of its unit,
// and whatever the kernel does to a slot hits at most one of them.

const (
	// quickWithin is how recently a call must have ended quickly for a launch to open a seat. In a backlog
	// that is backlogWithin, because a busy cluster takes longer to grant what a call has freed.
	quickWithin   = 100 * time.Millisecond
	backlogWithin = time.Second
	// A free seat waits for seatLinger, which outlasts the two commits between a result and the next call
	// of its caller. While other work waits, that is contendedLinger.
	seatLinger      = 100 * time.Millisecond
	contendedLinger = 20 * time.Millisecond
	// A kind gets no new seats for contendedPause after an idle one may have held up other work, and for
	// refusedPause after the master has refused one.
	contendedPause = time.Second
	refusedPause   = time.Minute

	// The lives of seats are spread over this range, so that resources keep returning to the master. It
	// leaves time to close a seat within warmcall.MaxSlotAge.
	minSeatLife = 500 * time.Millisecond
	maxSeatLife = 1400 * time.Millisecond
	// seatAllowance is added to the time limit of a slot, so that its last call gets its whole time.
	seatAllowance = 2 * time.Second

	maxOpenSeats = 4096
	// maxHandedBytes bounds the calls in messages that may be on their way. Masters shed twice as much.
	maxHandedBytes = 4 << 20
	// maxSeatSearch is how many free seats are tried for a call whose function not all workers have.
	maxSeatSearch = 64

	slotName = "warm calls"
)

type seat struct {
	id offer.TaskID
	// turns are those that have not ended. There is one at most, unless a new leader has adopted them.
	turns []warmcall.Turn

	worker   *seatWorker // nil if it was adopted
	open     bool        // it takes further calls
	unsent   bool        // its launch has never reached a master
	closesAt time.Time
	latest   int       // the number of its latest turn
	freedAt  time.Time // zero unless it is in seatKind.free
	handed   int       // what it adds to seats.handed
}

type seats struct {
	prefix string // of the IDs; empty until the first subscription that has one
	serial uint64
	byID   map[offer.TaskID]*seat
	open   int
	handed int // bytes

	kinds  map[kindKey]*seatKind
	active []*seatKind              // those that may have free seats
	builds map[offer.SlaveID]string // of each slave's latest grant for a call

	hands    []Hand // that the next Tick emits
	handFor  map[handKey]int
	kindsDue time.Time
	seatsDue time.Time
}

type handKey struct {
	slave    offer.SlaveID
	executor offer.ExecutorID
}

// Hand sends entries to a worker, once the outcomes before it are persisted.
type Hand struct {
	Slave    offer.SlaveID
	Executor offer.ExecutorID
	Entries  []warmcall.Entry
}

func (Hand) effect() {}

func (all *seats) init() {
	all.byID = map[offer.TaskID]*seat{}
	all.kinds = map[kindKey]*seatKind{}
	all.builds = map[offer.SlaveID]string{}
	all.handFor = map[handKey]int{}
}

// openSeat returns the slot in which an attempt is to be launched, or nil if it gets a task of its own.
func (c *Core) openSeat(m *member, s *slot) *seat {
	all := &c.seats
	if all.open > 0 && s.build != "" {
		all.builds[s.slave] = s.build
	}
	if all.prefix == "" || s.demand == "" || all.open >= maxOpenSeats || !c.mayTakeSeat(m.unit) {
		return nil
	}
	k := c.kindOf(m.unit)
	w := k.workers[workerKey{s.slave, s.build}]
	within := quickWithin
	if k.waiting.Len() > 0 {
		within = backlogWithin
	}
	if w == nil || c.now.Sub(w.quickAt) > within || c.now.Before(k.noneUntil) || c.outranked(k) {
		return nil
	}

	all.serial++
	const goldenRatio = 618 // in thousandths; consecutive multiples are far apart
	life := minSeatLife + (maxSeatLife-minSeatLife)*time.Duration(all.serial*goldenRatio%1000)/1000
	x := &seat{id: offer.TaskID(all.prefix + strconv.FormatUint(all.serial, 36)), worker: w, open: true, closesAt: c.now.Add(life)}
	all.byID[x.id] = x
	all.open++
	all.builds[s.slave] = s.build

	w.seats++
	w.at = m.at
	w.addFunction(m.class.function)
	x.beginTurn(m)
	return x
}

func (x *seat) beginTurn(m *member) warmcall.Turn {
	x.latest++
	m.at.Slot, m.at.Turn = x.id, x.latest
	turn := TurnOf(&m.at)
	x.turns = append(x.turns, turn)
	return turn
}

// describe turns the task of a seat's first call into its slot.
func (x *seat) describe(t *offer.Task) {
	x.worker.executor = t.Executor.ID
	labels := []resource.Label{{Key: warmcall.FirstCallLabel, Value: string(t.ID)}}
	if slices.Contains(t.Labels, warmcall.ChecksFields) {
		labels = append(labels, warmcall.ChecksFields)
	}
	if t.MaxCompletion > 0 {
		labels = append(labels, resource.Label{Key: warmcall.TimeoutLabel, Value: t.MaxCompletion.String()})
		t.MaxCompletion += seatAllowance
	}
	t.ID, t.Name, t.Labels = x.id, slotName, labels
}

// outranked reports whether a unit of a higher priority waits.
func (c *Core) outranked(k *seatKind) bool {
	head, waits := c.queue.Min()
	return waits && head.priority > k.key.priority
}

// mayGoOn reports whether a seat may take another call, or wait for one.
func (c *Core) mayGoOn(x *seat) bool {
	if !x.open || !c.now.Before(x.closesAt) {
		return false
	}
	w := x.worker
	return c.seats.builds[w.slave] == w.build && !slices.Contains(c.avoidedIDs, w.slave)
}

func (c *Core) freeSeat(x *seat) {
	k := x.worker.kind
	x.freedAt = c.now
	k.free = append(k.free, x)
	if !k.active {
		k.active = true
		c.seats.active = append(c.seats.active, k)
	}
}

// unlist takes a seat out of the free ones, if it is among them. Most leave from either end.
func (x *seat) unlist() {
	if x.freedAt.IsZero() {
		return
	}
	x.freedAt = time.Time{}
	k := x.worker.kind
	if k.free[0] == x {
		k.free[0], k.free = nil, k.free[1:]
		return
	}
	for i, other := range slices.Backward(k.free) {
		if other == x {
			k.free = slices.Delete(k.free, i, i+1)
			return
		}
	}
}

// retire gives a seat no further call.
func (c *Core) retire(x *seat) {
	if x.open {
		x.unlist()
		x.open = false
		x.worker.seats--
		c.seats.open--
	}
}

// retireAll follows the loss of a master, with which messages and the news of slaves may be lost.
func (c *Core) retireAll() {
	for _, k := range c.seats.active {
		for _, x := range k.free {
			x.freedAt = time.Time{}
		}
		k.free = nil
	}
	for _, x := range c.seats.byID {
		c.retire(x)
	}
}

// closeSeat ends a free seat.
func (c *Core) closeSeat(x *seat) {
	c.retire(x)
	c.hand(x.worker.slave, x.worker.executor, warmcall.Entry{Kind: warmcall.Close, Turn: warmcall.Turn{Slot: x.id, Number: x.latest}})
}

// fillSeats gives waiting calls to free seats, and closes those that have waited for long enough.
func (c *Core) fillSeats() {
	all := &c.seats
	if c.run != nil { // it walks the queue
		return
	}
	for _, k := range all.active {
		for c.fillSeat(k) {
		}
	}
	all.active = slices.DeleteFunc(all.active, func(k *seatKind) bool {
		c.closeIdleSeats(k)
		k.active = len(k.free) > 0
		return !k.active
	})
}

// fillSeat uses or closes a free seat for the first waiting call of a kind, and reports whether it could.
func (c *Core) fillSeat(k *seatKind) bool {
	first, waits := k.waiting.Min()
	if !waits || c.seats.handed >= maxHandedBytes || c.outranked(k) {
		return false
	}
	u := first.unit
	for _, x := range slices.Backward(k.free[max(len(k.free)-maxSeatSearch, 0):]) {
		switch {
		case !c.mayGoOn(x):
			c.closeSeat(x)
			return true
		case slices.Contains(x.worker.functions, u.first.class.function):
			c.takeSeat(u, x)
			return true
		}
	}
	return false
}

// takeSeat begins a unit's attempt in a free seat.
func (c *Core) takeSeat(u *unit, x *seat) {
	m, w := &u.first, x.worker
	x.unlist()
	c.markPlaced(u)
	m.at = w.at
	m.at.Launched = c.now
	c.slaves[w.slave]++
	c.numberAttempt(u)
	c.beginAttempt(m)
	m.build, m.alone = w.build, false
	c.indexAttempt(m)

	run := warmcall.Entry{Kind: warmcall.Run, Turn: x.beginTurn(m), Data: m.task.Task.Data}
	if u.wrap != nil {
		run.Data, u.wrap = u.wrap(run.Data, w.build), nil
	} else if u.checksFields {
		run.Kind = warmcall.RunChecked
	}
	x.handed = run.Size()
	c.seats.handed += x.handed
	c.emitOutcome(m.outcome(core.Launching))
	c.hand(w.slave, w.executor, run)
	c.recordLaunch(u)
}

// linger is how long the free seats of a kind wait for a call.
func (c *Core) linger(k *seatKind) time.Duration {
	switch {
	case c.outranked(k):
		return 0
	case c.queue.Len() > 0:
		return contendedLinger
	}
	return seatLinger
}

func (c *Core) closeIdleSeats(k *seatKind) {
	for len(k.free) > 0 && c.now.Sub(k.free[0].freedAt) >= c.linger(k) {
		// On a full slave, calls of two kinds that alternate would otherwise wait for each other's seats.
		head, waits := c.queue.Min()
		if waits && head.unit.kind != k && c.now.Sub(head.unit.since) >= contendedLinger/2 {
			k.pauseUntil(c.now.Add(contendedPause))
		}
		c.closeSeat(k.free[0])
	}
}

func (k *seatKind) pauseUntil(t time.Time) {
	if t.After(k.noneUntil) {
		k.noneUntil = t
	}
}

// seatsDue is when a Tick has something to do for seats; zero means never.
func (c *Core) seatsDue() (at time.Time) {
	if len(c.seats.hands) > 0 {
		return c.now
	}
	for _, k := range c.seats.active {
		if len(k.free) == 0 {
			continue
		}
		if due := k.free[0].freedAt.Add(c.linger(k)); at.IsZero() || due.Before(at) {
			at = due
		}
	}
	return at
}

func (c *Core) hand(slave offer.SlaveID, executor offer.ExecutorID, e warmcall.Entry) {
	all, key := &c.seats, handKey{slave, executor}
	i, known := all.handFor[key]
	if !known {
		i = len(all.hands)
		all.handFor[key] = i
		all.hands = append(all.hands, Hand{Slave: slave, Executor: executor})
	}
	all.hands[i].Entries = append(all.hands[i].Entries, e)
}

// emitHands runs at a Tick. So a burst shares one message, and that follows the acknowledgements of the
// statuses which have freed its seats.
func (c *Core) emitHands() {
	all := &c.seats
	for _, h := range all.hands {
		c.effect(h)
	}
	all.hands = nil
	clear(all.handFor)
}
