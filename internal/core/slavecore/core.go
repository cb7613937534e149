package slavecore

import (
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A Core decides everything that a slave does. It is not safe for concurrent use: one goroutine
// calls Step.
type Core struct {
	cfg    Config
	random *rand.ChaCha8
	now    time.Time
	out    []Effect // of the current Step
	timers timers

	cluster offer.ClusterID
	slave   offer.Slave // with the id once assigned, and the total as checkpointed
	proof   offer.UUID  // proves that it owns the ID
	reign   uint64
	boot    string

	registration registration
	expiry       expiry
	held         []*message.Envelope // wait for a reign to be on disk
	heldExpired  bool                // a launch among them is too old to start
	reignWrites  int                 // checkpoints of leader epochs in flight

	frameworks        ordered[offer.FrameworkID, *framework]
	containers        map[string]*container
	groups            map[uint64]*group
	lastGroup         uint64
	tasks             int                       // all that are held, ended ones with updates to deliver included
	live              int                       // those that have not ended
	ends              [offer.Unknown + 1]uint64 // tasks ended since New, by state; for metrics
	registrationBytes int                       // approximate size of all tasks in a registration
	executors         map[uint64]*executor      // by connection
	touched           []*executor               // to be resized and sent their tasks when the Step ends
	awaited           int                       // executors that are expected back after a restart
	refusalLogged     time.Time                 // when a failed executor authentication was last logged
	dropLogged        time.Time                 // when a dropped update or message was last logged
	bucketFullAt      time.Time                 // when the executors' token bucket is full again

	probes    map[uint64]*probe // in flight; never iterated
	lastProbe uint64

	operations ordered[offer.UUID, *operation]
	objections []ContentInTheWay
	leases     leases
	draining   *offer.Drain
	reclaim    *reclaim  // nil without a notice
	nodeStop   *nodeStop // nil unless the slave is stopping together with its tasks
	self       selfCheck
	lending    lending

	writes        writes
	needsRecovery bool    // the first Step, which recovers, is still to come
	torn          []*task // members of a partly journaled group, until then
	stop          *stopping
	stopped       bool
}

// New replays a journal and returns a core that recovers in its first Step. It fails without side
// effects if the journal or the configuration cannot be used.
func New(now time.Time, cfg Config, records []Record) (*Core, error) {
	explicit := cfg.PingTimeout != 0
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	c := &Core{cfg: cfg, now: now, random: newRandom(cfg), slave: cfg.Slave, containers: map[string]*container{},
		groups: map[uint64]*group{}, probes: map[uint64]*probe{}, executors: map[uint64]*executor{}, needsRecovery: true}
	c.slave.ID = ""
	c.timers.base = now
	c.registration.timer.kind = timerRegister
	c.registration.ping.kind = timerPing
	c.expiry.explicit, c.expiry.timer.kind = explicit, timerExpiry
	c.leases.timer.kind = timerRenew
	if err := c.replay(records); err != nil {
		return nil, err
	}
	return c, nil
}

// SlaveID returns the id that the master has assigned, or nothing.
func (c *Core) SlaveID() offer.SlaveID { return c.slave.ID }

// Reign returns the highest reign (leader epoch) seen.
func (c *Core) Reign() uint64 { return c.reign }

// Cluster returns the cluster that the slave belongs to, or nothing before its first registration.
func (c *Core) Cluster() offer.ClusterID { return c.cluster }

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	switch {
	case c.stopped:
		return time.Time{}
	case c.needsRecovery:
		return c.now
	}
	return c.timers.next()
}

// Step advances the core by one event and appends its effects to out. After a Stop effect it does
// nothing.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if c.stopped {
		return out
	}
	c.now, c.out = now, out
	if c.needsRecovery {
		c.needsRecovery = false
		c.recover()
		c.recoverBorrowers()
	}
	c.handle(ev)
	for !c.stopped {
		t := c.timers.due(now)
		if t == nil {
			break
		}
		c.fire(t)
	}
	c.deliverTouched()
	c.stopIfDone()
	c.advanceNodeStop()
	c.flush()
	c.timers.first()
	out, c.out = c.out, nil
	return out
}

func (c *Core) handle(ev Event) {
	if _, is := ev.(FromMaster); !is { // noteMasterContact does it for those
		c.expireLaunches()
	}
	switch ev := ev.(type) {
	case Connected:
		if ev.Conn > c.registration.conn {
			c.expiry.active = c.now
		}
		c.connected(ev)
	case Disconnected:
		c.disconnected(ev.Conn)
	case FromMaster:
		c.fromMaster(ev)
	case ContentInTheWay:
		c.noteObjection(ev)
	case Checkpointed:
		c.checkpointed(ev.Token)
	case CheckpointFailed:
		c.checkpointFailed(ev)
	case Started:
		c.started(ev)
	case StartFailed:
		c.startFailed(ev)
	case Storing:
		c.handleStoring(ev)
	case Exited:
		c.exited(ev)
	case FromExecutor:
		c.fromExecutor(ev)
	case ExecutorDisconnected:
		c.executorDisconnected(ev.Conn)
	case Progressed:
		c.progressed(ev)
	case Probed:
		c.probed(ev)
	case Follow:
		c.follow(ev)
	case Checked:
		c.checked(ev)
	case Measured:
		c.measured(ev)
	case Listening:
		c.listening(ev)
	case Reclaim:
		c.handleReclaim(ev)
	case SetProblem:
		c.setProblem(ev)
	case Tick:
	case StopAsked:
		c.stopAsked(ev)
	}
}

func (c *Core) fire(t *timer) {
	switch t.kind {
	case timerRegister:
		c.registerAgain()
	case timerPing:
		c.pingMissed()
	case timerExpiry:
		c.expireLaunches()
	case timerRetry:
		c.retryUpdate(t.task)
	case timerWindow:
		c.reopenStalledWindows()
	case timerKill:
		c.handleKillTimer(t.task)
	case timerCompletion:
		c.killAtTimeLimit(t.task)
	case timerWarning:
		c.warn(t.task)
	case timerExecutor:
		c.executorTimedOut(t.exec)
	case timerOperation:
		c.retryOperation(t.op)
	case timerHealth:
		c.checkDue(t.task, healthProbe)
	case timerCheck:
		c.checkDue(t.task, checkProbe)
	case timerRecheck:
		c.checkDue(t.task, recheckProbe)
	case timerStop:
		c.stopTimedOut()
	case timerNodeStop: // every Step advances it
	case timerRenew:
		c.askRenewal()
	case timerUptime:
		c.uptimeReached(t.task)
	case timerLease:
		c.killForExpiredLease(t.task)
	}
}

func (c *Core) emit(e Effect) { c.out = append(c.out, e) }

// send sends to the master, if there is a connection.
func (c *Core) send(m message.Message) {
	if c.registration.linked {
		c.emit(Send{Conn: c.registration.conn, Message: m})
	}
}

func (c *Core) note(event string, f offer.FrameworkID, t offer.TaskID, r offer.Reason, text string) {
	c.emit(Note{Event: event, Framework: f, Task: t, Reason: r, Text: text})
}

// Registered reports whether a master has accepted the slave on the current connection.
func (c *Core) Registered() bool { return c.registration.registered }
