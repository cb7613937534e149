package mastercore

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Core makes the master's decisions for one reign (leader epoch). It belongs to one goroutine;
// other goroutines read its Views.
type Core struct {
	cfg  Config
	base time.Time // moment 0
	now  time.Time
	tick moment
	out  []Effect
	done bool // resigned; Step does nothing

	running runclock.Clock // of all leaders, as of the last Tick

	conns       map[ConnID]*conn // never ranged over
	slaves      table[slave]     // by the number in their id
	frameworks  table[framework] // by the number in their id
	tasks       taskTable
	killing     map[uint32]*offer.KillPolicy // live tasks that are to end, by slot; never ranged over
	planInfos   map[uint32]*planInfo         // of live tasks that have any, by slot; never ranged over
	sets        map[setKey]*taskSet          // gangs and budgets; never ranged over
	evicted     []evictedTask
	planner     planning
	maintenance maintenanceState
	services    services
	slaveList   slaveList
	prunedGone  goneSlaves
	left        goneSlaves // that have unregistered with this leader; the registry has no trace of them
	offers      ordered.Map[uint64, *outstanding]
	timers      timers
	jobs        []job
	postponing  postponingConns

	openReconciles []ConnID // whose implicit reconciliation waits for slaves

	maxSlave, maxFramework uint32 // the highest numbers handed out
	roles                  ordered.Map[string, *registry.RoleRecord]
	completed              []uint32 // retired frameworks that are still shown, oldest first
	expiries               []expiry // the oldest first; shared with views, so replaced as a whole

	nextOffer, nextToken, nextUUID uint64
	proposals                      map[uint64]*proposal        // never ranged over
	admitting                      map[registry.Key]*admission // slaves waiting for an ID, by the key of their nonce
	overtaken                      map[uint32]bool             // framework numbers below maxFramework whose admission is not confirmed yet
	changing                       map[string]bool             // roles with a change in flight; see operateRole
	allotments                     []allocator.Allotment       // scratch
	recoveries                     recoveryBatch
	standbyByName                  map[string][]uint32      // frameworks with offer.StandBy, by name; never ranged over
	admittingByName                map[string]*subscription // by name, the first instance of such a framework during admission

	counts    counts
	brake     brake
	hold      hold
	restored  restoreHold
	slaveIDs  slaveIDs
	absences  absences
	confirm   leaderChecks
	countAt   moment // when failover timeouts are next recorded
	quotaHeld bool   // roles with a quota get no offers yet
}

// counts are maintained incrementally, so that no decision has to scan.
type counts struct {
	admitted    int // slaves that are admitted and neither unreachable nor gone
	recovering  int // of those, not re-registered in this reign
	silent      int // of those, not connected or not answering
	unreachable int // slaves that are marked so, and not pruned
	permanent   int // slaves that are expected to stay, unreachable ones included
	atStart     int // admitted when the reign began
	away        int // frameworks that are not connected
	queries     int // queries of all frameworks that wait for a slave
	follows     int // times that a slave has begun to follow service names
	counters
}

type connKind uint8

const (
	connNew connKind = iota
	connSlave
	connFramework
)

// conn is what is known of one connection.
type conn struct {
	kind       connKind
	of         uint32   // number of the slave or framework
	pending    bool     // its registration or subscription waits for the registry
	wants      connKind // the kind that it is registering as
	drains     bool     // the framework wants drain notices
	ownLosses  bool     // the framework needs to hear only of the lost slaves that it has used
	inverse    bool     // the framework understands inverse offers
	windowed   bool     // the framework limits its launches in flight
	answers    bool     // the framework answers heartbeats
	backlogged bool     // the last Backlog was Full
	heardAt    moment   // of its last message
	principal  string
	key        registry.Key    // of its subscription
	instance   offer.UUID      // the subscribed instance of the framework
	standbyFor uint32          // number of the framework for which it is a standby
	rereg      *reregistration // parts so far
	accept     *pendingAccept
	calls      callSizes
	flow       *reconcileFlow // nil until the framework reconciles
}

// New returns a core at the start of a reign, with the registry's records and no connections.
func New(now time.Time, cfg Config) *Core {
	cfg = cfg.withDefaults()
	c := &Core{cfg: cfg, base: now, now: now, tick: 1, conns: map[ConnID]*conn{}, tasks: newTaskTable(cfg.Seed), killing: map[uint32]*offer.KillPolicy{},
		proposals: map[uint64]*proposal{}, admitting: map[registry.Key]*admission{}, changing: map[string]bool{},
		standbyByName: map[string][]uint32{}, admittingByName: map[string]*subscription{}, overtaken: map[uint32]bool{}}
	c.base = now.Add(-1)
	c.slaves, c.frameworks = newTable[slave](), newTable[framework]()
	c.planInfos, c.sets = map[uint32]*planInfo{}, map[setKey]*taskSet{}
	c.offers = ordered.NewMap[uint64, *outstanding]()
	c.roles = ordered.NewMap[string, *registry.RoleRecord]()
	c.services = newServices()
	c.initPlanning()
	if it, ok := cfg.Registry.Items().Get(RunningTimeKind, ""); ok {
		c.running = runclock.Load(it.Value)
	}
	c.running.Observe(now)
	head := cfg.Registry.Header()
	c.maxSlave, c.maxFramework = uint32(head.NextSlave), uint32(head.NextFramework)
	c.loadHold(cfg.Registry.Items())
	c.loadSlaveIDs(cfg.Registry.Items())
	for r := range cfg.Registry.Roles() {
		c.roles.Set(r.Role, r)
		if r.Preempt != offer.PreemptNone {
			c.planner.preemptingRoles++
		}
		c.apply(allocator.RoleSet{Role: r.Role, Weight: r.Weight, Guarantee: r.Guarantee, Limit: r.Limit, Force: true})
	}
	for r := range cfg.Registry.Slaves() {
		c.loadSlave(r)
	}
	c.awaitSlaves(cfg.Registry.Items())
	c.cfg.ReturnGrace = cmp.Or(cfg.ReturnGrace, scaleForFleet(time.Second, c.counts.admitted))
	c.setSchedule(loadSchedule(cfg.Registry.Items()))
	c.loadPortHolders(cfg.Registry.Items())
	c.expiries = loadExpiries(cfg.Registry.Items())
	for n := range cfg.Registry.GoneNumbers() {
		c.prunedGone.add(uint32(n))
	}
	c.counts.atStart = c.counts.recovering
	c.quotaHeld = c.counts.recovering > 0
	for r := range cfg.Registry.Frameworks() {
		c.loadFramework(r)
	}
	c.timers.set(timerPrune, 0, c.tick+moment(cfg.PruneInterval))
	c.restorePlanning(cfg.Registry.Items())
	c.cfg.Registry = nil // it has been loaded, and must not stay in memory
	return c
}

// Step advances the core by one event and appends its effects to out. It is the only way to change
// the core. The caller must perform the effects in order, and report each Propose's outcome as an
// event.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if c.done {
		return out
	}
	if now != c.now { // events of a batch share their time, and Sub is slow for times without a monotonic reading
		if t := moment(now.Sub(c.base)); t > c.tick {
			c.tick, c.now = t, now
			c.planner.setTime(t, now)
		}
	}
	c.out = out
	switch ev := ev.(type) {
	case Received:
		c.received(ev)
	case Disconnected:
		c.disconnected(ev.Conn)
	case Backlog:
		c.handleBacklog(ev)
	case Committed:
		c.committed(ev)
	case NotCommitted:
		c.notCommitted(ev)
	case Called:
		c.operate(ev.Principal, &ev.Call, answerTo{token: ev.Token})
	case Supplied:
		c.supplied(ev)
	case Flush:
		c.flushUsage()
	case Tick:
		c.running.Observe(c.now)
		c.runTimers()
		c.expireOffers()
		c.storePortHolders()
		c.services.relay.publish(c)
		c.publishServices()
		c.closeReconciles()
		c.runJobs()
		c.allocate()
		c.makeInverseOffers()
	}
	out, c.out = c.out, nil
	return out
}

// Deadline reports when the core next needs a Tick; zero means never. While work is pending it is
// not after now. Step a Tick once the inbox is drained and the deadline has passed.
func (c *Core) Deadline() time.Time {
	if c.done {
		return time.Time{}
	}
	if c.reconcilesMayClose() {
		return c.now
	}
	directoryBehind := c.services.pending() || c.portHoldersDue()
	if directoryBehind || len(c.jobs) > 0 || c.recoveries.times > 0 || c.planner.busy(c.tick) {
		return c.now
	}
	var at moment
	earliest := func(m moment) {
		if m != 0 && (at == 0 || m < at) {
			at = m
		}
	}
	if len(c.timers.queue) > 0 {
		earliest(c.timers.queue[0].Value.at)
	}
	earliest(c.planner.deadline())
	earliest(c.services.portsDue())
	earliest(c.services.relay.passes.deadline())
	if _, o, ok := c.offers.Min(); ok {
		earliest(o.expires)
	}
	deadline := c.cfg.Allocator.Deadline()
	if at != 0 {
		if t := c.base.Add(time.Duration(at)); deadline.IsZero() || t.Before(deadline) {
			deadline = t
		}
	}
	return deadline
}

func (c *Core) emit(e Effect) { c.out = append(c.out, e) }

func (c *Core) send(to ConnID, m message.Message) { c.out = append(c.out, Send{to, m}) }

func (c *Core) note(n Note) { c.out = append(c.out, n) }

// apply sends an event to the allocator, after any batched recoveries. Events were validated
// earlier, so a refusal is logged.
func (c *Core) apply(ev allocator.Event) {
	c.flushRecoveries()
	c.applyUnbatched(ev)
}

func (c *Core) applyUnbatched(ev allocator.Event) {
	if err := c.cfg.Allocator.Apply(c.now, c.observe(ev)); err != nil {
		c.note(Note{Event: "allocator refused", Text: err.Error()})
	}
}

// in returns the moment d from now, capped at maxWait.
func (c *Core) in(d time.Duration) moment {
	if d > maxWait {
		d = maxWait
	}
	return c.tick + moment(d)
}

// maxWait keeps sums of moments far from overflow: a hundred years.
const maxWait = 100 * 365 * 24 * time.Hour

// received routes one message. Slaves and frameworks are told apart by their first message.
func (c *Core) received(ev Received) {
	cn := c.conns[ev.Conn]
	if cn == nil {
		cn = &conn{}
		c.conns[ev.Conn] = cn
	}
	cn.principal = ev.Principal
	cn.heardAt = c.tick
	if ev.Message == nil {
		c.refuseConn(ev.Conn, offer.ReasonMalformed, "empty message")
		return
	}
	switch k := ev.Message.Kind(); {
	case k == message.KindOperate:
		if m, ok := ev.Message.(*message.Operate); ok {
			c.operate(ev.Principal, m, answerTo{conn: ev.Conn, seq: m.Seq})
		}
	case k >= message.KindSlaveRegister && k < message.KindSlaveRegistered:
		c.counts.messages[k]++
		c.fromSlave(ev.Conn, cn, ev.Message)
	case k >= message.KindSubscribe && k < message.KindSubscribed || k == message.KindToExecutor:
		c.counts.messages[k]++
		c.fromFramework(ev.Conn, cn, ev.Message)
	default:
		c.refuseConn(ev.Conn, offer.ReasonUnsupported, "message of kind "+utoa(uint64(k))+" is not for a master")
	}
}

// refuseConn tells a peer why it is turned away and closes the connection.
func (c *Core) refuseConn(id ConnID, reason offer.Reason, text string) {
	c.send(id, &message.Error{Reason: reason, Message: text})
	c.emit(Close{id, offer.Refuse(reason, text)})
}

func (c *Core) disconnected(id ConnID) {
	cn := c.conns[id]
	if cn == nil {
		return
	}
	delete(c.conns, id)
	c.resumeJobs(cn) // so that they end
	if cn.standbyFor != 0 {
		c.frameworks.mut(cn.standbyFor).removeStandby(id)
	}
	switch cn.kind {
	case connSlave:
		c.dropFollower(id)
		c.services.relay.disconnect(id)
		if s := c.slaves.mut(cn.of); s.conn == id {
			c.handleSlaveDisconnect(cn.of, s)
		}
	case connFramework:
		if f := c.frameworks.mut(cn.of); f.conn == id {
			c.handleFrameworkDisconnect(cn.of, f)
		}
	}
}

// uuid returns a unique ID for an operation, made of the reign and a counter.
func (c *Core) uuid() (u offer.UUID) {
	c.nextUUID++
	binary.BigEndian.PutUint64(u[:8], c.cfg.Reign)
	binary.BigEndian.PutUint64(u[8:], c.nextUUID)
	return u
}

// job is work that one Step would take too long for.
type job interface {
	// run does a bounded amount of the work, and reports whether any is left.
	run(c *Core) bool
	// owner returns the number of the framework that the work is for, or zero if it is for several.
	owner() uint32
}

func (c *Core) runJobs() {
	if len(c.jobs) == 0 {
		return
	}
	j := c.jobs[0]
	c.jobs = c.jobs[1:]
	if c.pauseJob(j) {
		return
	}
	if j.run(c) {
		c.jobs = append(c.jobs, j) // to the end: jobs take turns
	} else if n := j.owner(); n != 0 {
		c.frameworks.mut(n).jobs--
	}
}
