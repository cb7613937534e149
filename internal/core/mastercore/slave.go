package mastercore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

type slaveState uint8

const (
	slaveAbsent      slaveState = iota // never admitted, unregistered or pruned
	slaveRecovering                    // admitted, but not back in this reign: what it runs is not known
	slaveRegistered                    // has registered in this reign
	slaveUnreachable                   // marked unreachable
	slaveGone                          // marked gone, for ever
)

// slave is one slave, at the index of the number in its id.
type slave struct {
	info              offer.Slave // Resources is the total, with dynamic reservations and volumes
	state             slaveState
	inactive          bool
	drained           bool
	drainWait         *drainWait // nil unless the drain waits for budgets
	silent            bool       // counted in counts.silent
	permanent         bool       // counted in counts.permanent
	restarting        bool       // it has announced its present absence
	busy              bool       // a proposal about it is in flight
	allocated         bool       // the allocator knows it
	overcommitted     bool       // it reported more in use than it has
	reregisterPending bool       // it was asked to re-register, and is not offered until it does
	recorded          bool       // it is in the record of absences
	replaced          bool       // a new slave took its host name and address during its present absence
	hasVolumes        bool       // as this leader or an earlier one last saw it
	disposable        bool       // see registry.MarkUnreachable; it holds only while the slave is unreachable
	journalLost       bool       // it may have run tasks that it did not name
	witness           witness
	condition         message.Condition // by its own report
	volumesOnly       bool              // it is unfit, and offered only to work that needs its volumes
	misses            int32             // pings since its last message
	conn              ConnID            // zero when it is not connected
	drain             *offer.Drain
	since             time.Time     // unreachable or gone since
	due               moment        // of the next ping, or the next step of its timeout
	wait              time.Duration // the timeout that remains after due
	suspendedAt       moment        // when this leader last drained it or marked it unreachable
	leasedAt          moment        // no lease on it started later
	leaseDue          moment        // of the lease timer; zero if none is set
	renewal           uint64        // sequence number of a renewal not yet proposed; zero if none
	tasks             list
	executors         []executor // replaced as a whole, or grown in place; never written to
	orphans           []orphan   // shared with views like executors, but may grow in place
	offers            []uint64   // outstanding on it, ascending; not read by views
	extra             *slaveExtra
	program           *message.Program // as last registered; nil: not known
	maintenance       *Maintenance     // nil unless its machine is in the schedule
	operations        []operation      // sent to it and not acknowledged; shared with views like executors
	registered        registrations
	owner             registry.Key // hash of the ID's proof; zero lets the first claimant have it

	busyPorts    []uint16        // as it has reported; the allocator lacks them
	backlogSince moment          // since when it is far behind in reading, and so not offered; zero if it is not
	silentSince  moment          // when it last fell silent
	problems     []offer.Problem // as it has reported; replaced as a whole
	lending      *slaveLending   // nil unless it has reported that it lends
}

// executor is one executor that runs on a slave, as far as its resources go.
type executor struct {
	framework uint32
	id        offer.ExecutorID
	role      string
	resources resource.Resources
}

// slaveExtra holds the state that few slaves need, to keep slave small.
type slaveExtra struct {
	waiting           *reregistration                     // arrived while a proposal was in flight
	call              *slaveCall                          // an operator's call that arrived meanwhile
	queries           []deferredQuery                     // in the order in which they were asked
	killPolicies      map[deferredQuery]*offer.KillPolicy // the policies of the queries that are kills; never ranged over
	queryCounts       map[uint32]int                      // the number of queries by framework; never ranged over
	drainBy, drainDue moment                              // until when a drain honours budgets, and when it next checks them
	drainBegan        moment                              // its first request; zero if an earlier leader got that
	drainNotified     []drainNotice                       // the frameworks that know of the drain
	unknownFrameworks []offer.FrameworkID                 // those that it is to shut down when the hold ends
	probeDeadline     moment                              // deadline of probeHolder; zero if its ID is not contested
}

type pendingKill struct {
	framework uint32
	task      offer.TaskID
	policy    *offer.KillPolicy
}

func (s *slave) ensureExtra() *slaveExtra {
	if s.extra == nil {
		s.extra = &slaveExtra{}
	}
	return s.extra
}

// exists reports whether the slave is on record and not gone.
func (s *slave) exists() bool { return s.state != slaveAbsent && s.state != slaveGone }

func (s *slave) connected() bool { return s.state == slaveRegistered && s.conn != 0 }

// acceptsMessages reports whether the slave processes messages. One that was asked to re-register
// ignores them until it has.
func (s *slave) acceptsMessages() bool { return s.connected() && !s.reregisterPending }

// loadSlave takes a slave over from the registry at the beginning of a reign.
func (c *Core) loadSlave(r *registry.SlaveRecord) {
	num, _ := registry.SlaveNumber(r.Slave.ID)
	s := c.slaves.mut(uint32(num))
	*s = slave{info: r.Slave, inactive: r.Inactive, drain: r.Drain, drained: r.Drained, since: r.Since, owner: r.Owner, disposable: r.Disposable}
	switch r.State {
	case registry.SlaveAdmitted:
		c.setState(s, slaveRecovering)
	case registry.SlaveUnreachable:
		s.state = slaveUnreachable
		c.counts.unreachable++
		c.countPermanent(s)
		c.addUnheard(s.info.ID, c.now.Sub(r.Since))
	case registry.SlaveGone:
		s.state = slaveGone
	}
}

// setState changes a slave's state and updates the counts that depend on it.
func (c *Core) setState(s *slave, to slaveState) {
	here := func(st slaveState) bool { return st == slaveRecovering || st == slaveRegistered }
	if here(s.state) && !here(to) {
		c.counts.admitted--
	} else if !here(s.state) && here(to) {
		c.counts.admitted++
	}
	if s.state == slaveRecovering {
		c.counts.recovering--
	}
	if to == slaveRecovering {
		c.counts.recovering++
	}
	if s.state == slaveUnreachable {
		c.counts.unreachable--
		s.disposable = false
	}
	if to == slaveUnreachable {
		c.counts.unreachable++
	}
	c.trackUnheard(s, to)
	s.state, s.restarting = to, false
	c.countPermanent(s)
	c.slaveList.touch(s)
	c.updateSilent(s)
	c.checkQuotaHold()
	c.checkRebuilt()
	c.announcePeer(s)
}

// updateSilent recomputes and returns whether s is silent: not connected, or behind with its
// answers to pings. It keeps counts.silent up to date.
func (c *Core) updateSilent(s *slave) bool {
	silent := s.state == slaveRecovering || s.state == slaveRegistered && (s.conn == 0 || s.misses >= silentMisses)
	c.countWitness(s, silent)
	if silent != s.silent {
		s.silent = silent
		if silent {
			s.silentSince = c.tick
			c.counts.silent++
			c.scheduleAbsences()
		} else {
			c.counts.silent--
		}
	}
	return silent
}

func (c *Core) refuseSlave(to ConnID, reason offer.Reason, text string, shutdown bool) {
	if c.conns[to] == nil {
		return
	}
	c.conns[to].rereg = nil
	c.conns[to].pending = false
	c.send(to, &message.SlaveRefused{Reason: reason, Message: text, Shutdown: shutdown})
	c.note(Note{Event: "slave refused", Reason: reason, Text: text})
}

func (c *Core) fromSlave(id ConnID, cn *conn, m message.Message) {
	if cn.kind == connFramework || cn.pending && cn.wants == connFramework {
		c.refuseConn(id, offer.ReasonMalformed, "a slave's message on a framework's connection")
		return
	}
	switch m := m.(type) {
	case *message.SlaveRegister:
		c.slaveRegister(id, cn, m)
		return
	case *message.SlaveReregister:
		c.slaveReregister(id, cn, m)
		return
	}
	var s *slave
	if cn.kind == connSlave {
		s = c.slaves.mut(cn.of)
	}
	if s == nil || s.conn != id || s.state != slaveRegistered {
		if !cn.pending {
			c.send(id, &message.Ping{Connected: false}) // it must register again
		}
		return
	}
	c.resetPingClock(s)
	switch m := m.(type) {
	case *message.Pong:
		if m.Restarting {
			c.handleSlaveRestart(cn.of, s)
		} else {
			c.applySelfCheck(s, m)
			c.applyLending(cn.of, s, m.Lending)
		}
	case *message.Renew:
		c.renew(cn.of, s, m.Seq)
	case *message.SlaveUnregister:
		c.slaveUnregister(cn.of, s)
	case *message.TaskService:
		c.applyServiceReport(cn.of, m)
	case *message.FollowServices:
		c.followServices(id, m)
		c.relayGuards(s, m)
	case *message.StatusUpdate:
		c.statusUpdate(cn.of, s, m)
	case *message.OperationUpdate:
		c.operationUpdate(s, m)
	case *message.ExecutorExited:
		c.executorExited(cn.of, s, m)
	case *message.FromExecutor:
		if len(m.Data) > message.MaxDataBytes { // its slave refuses it, so that the executor knows
			c.note(Note{Event: "message dropped", Slave: s.info.ID, Framework: m.Framework, Reason: offer.ReasonTooLarge,
				Text: fmt.Sprintf("from executor %s: data has %d bytes (allowed: at most %d)", short(string(m.Executor)), len(m.Data), message.MaxDataBytes)})
			return
		}
		if _, f, ok := c.frameworkOf(m.Framework); ok && f.conn != 0 {
			c.sendToFramework(f, &message.FromExecutor{Framework: m.Framework, Slave: s.info.ID, Executor: m.Executor, Data: m.Data})
		}
	default:
		c.refuseConn(id, offer.ReasonMalformed, "message of kind "+utoa(uint64(m.Kind()))+" does not fit its type")
	}
}

// admission is a new slave that waits for its id.
type admission struct {
	key     registry.Key
	conn    ConnID // of the latest attempt
	info    offer.Slave
	owner   registry.Key
	program *message.Program

	condition message.Condition
}

// ownerOf returns the hash of a slave's proof. The registry is copied, so it stores only the hash.
func ownerOf(proof offer.UUID) registry.Key {
	if proof.IsZero() {
		return registry.Key{}
	}
	return nonceKey('o', "", proof)
}

func (c *Core) slaveRegister(id ConnID, cn *conn, m *message.SlaveRegister) {
	switch {
	case cn.kind == connSlave && c.slaves.mut(cn.of).conn == id:
		c.send(id, &message.SlaveRegistered{ID: c.slaves.mut(cn.of).info.ID, PingLimit: c.pingLimit(), // asked twice
			Lending: c.slaves.get(cn.of).asksToLend()})
		return
	case m.Slave.ID != "":
		c.refuseSlave(id, offer.ReasonInvalidField, "slave id "+short(string(m.Slave.ID))+": must be empty in a first registration", false)
		return
	case m.Nonce.IsZero():
		c.refuseSlave(id, offer.ReasonInvalidField, "nonce: must not be zero", false)
		return
	case len(c.proposals)+len(c.slaveIDs.parked) >= c.cfg.MaxProposals:
		c.refuseSlave(id, offer.ReasonLimitReached, "too many registry writes are in flight", false)
		return
	}
	if bad := registry.ValidateSlave(&m.Slave); bad != nil {
		c.refuseSlave(id, bad.Reason, bad.Message, false)
		return
	}
	cn.pending, cn.wants = true, connSlave
	key := nonceKey('s', cn.principal, m.Nonce)
	if a := c.admitting[key]; a != nil {
		a.conn = id
		return
	}
	a := &admission{key: key, conn: id, info: m.Slave, owner: ownerOf(m.Proof), program: m.Program, condition: m.Condition}
	c.admitting[key] = a
	c.proposeAdmission(a)
}

func (a *admission) committed(c *Core, results []registry.Result) {
	delete(c.admitting, a.key)
	r := results[0]
	if r.Err != nil {
		c.refuseSlave(a.conn, r.Err.Reason, r.Err.Message, false)
		return
	}
	num, ok := registry.SlaveNumber(r.Slave)
	if !ok {
		c.resign(offer.Refuse(offer.ReasonInternal, "the registry admitted a slave without an id"))
		return
	}
	n := uint32(num)
	mayBePruned := n <= c.maxSlave
	c.maxSlave = max(c.maxSlave, n)
	a.info.ID = r.Slave
	data := &reregistration{conn: a.conn, info: a.info, owner: a.owner, program: a.program, condition: a.condition}
	s := c.slaveNumbered(n)
	defer c.markPredecessors(n)
	if s.state != slaveAbsent || s.busy {
		c.reregister(data) // admitted by an earlier attempt whose answer was lost
		return
	}
	c.note(Note{Event: "slave admitted", Slave: r.Slave, Text: a.info.Hostname})
	if mayBePruned { // the registry answers a repeated admission without restoring its record
		s.busy = true
		c.propose(&readmission{n, data}, &registry.MarkReachable{Slave: a.info, Owner: a.owner})
		return
	}
	*s = slave{info: a.info, owner: a.owner}
	if c.conns[a.conn] == nil {
		c.awaitSlave(n, s)
		return
	}
	c.register(n, s, data)
}

// slaveUnregister removes a slave that stops for good.
func (c *Core) slaveUnregister(n uint32, s *slave) {
	if s.busy {
		return // its connection ends; it is then marked unreachable in time
	}
	s.busy = true
	c.propose(&slaveRemoval{n}, &registry.RemoveSlave{ID: s.info.ID})
}

type slaveRemoval struct{ n uint32 }

func (l *slaveRemoval) committed(c *Core, results []registry.Result) {
	s := c.slaves.mut(l.n)
	s.busy = false
	if results[0].Err != nil {
		c.note(Note{Event: "slave removal refused", Slave: s.info.ID, Reason: results[0].Err.Reason})
		c.resumeSlave(l.n)
		return
	}
	c.note(Note{Event: "slave removed", Slave: s.info.ID})
	c.left.add(l.n)
	c.removeSlave(l.n, s, offer.Gone, offer.ReasonSlaveRemoved)
	if s.conn != 0 {
		c.emit(Close{Conn: s.conn})
	}
	*s = slave{extra: s.extra.deferredOnly()}
	c.resumeSlave(l.n)
}

// removeSlave removes a slave. It rescinds its offers, ends each of its tasks in state, and notifies
// the frameworks.
func (c *Core) removeSlave(n uint32, s *slave, state offer.State, reason offer.Reason) {
	users := c.usersOf(s)
	c.rescindSlave(s)
	c.forgetAllocation(s)
	for s.tasks.head != 0 {
		slot := s.tasks.head
		t := c.tasks.records.mut(slot)
		if !t.state.Terminal() {
			end := state
			if t.latest.Terminal() { // the slave reported an end that it can no longer deliver
				end = t.latest
			}
			c.setByMaster(t, end, reason, "")
			c.sendMasterStatus(slot, s)
		}
		c.finishTask(slot)
	}
	s.executors, s.orphans = nil, nil
	c.setStateOut(n, s)
	c.announceSlaveLost(s, users)
}

// setStateOut takes a slave that is about to be removed out of the counts.
func (c *Core) setStateOut(n uint32, s *slave) {
	if s.state == slaveUnreachable {
		c.planner.RecheckCalls()
	}
	c.setState(s, slaveAbsent)
	c.setSlaveTimer(n, s, 0)
	c.planner.SetSpare(n, nil)
	c.planner.Touch(n) // plans may be waiting for it
}

// forgetAllocation takes a slave and all that is allocated there out of the allocator.
func (c *Core) forgetAllocation(s *slave) {
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.mut(slot)
		c.setUsingResources(t, false)
		slot = t.inSlave.next
	}
	if s.allocated {
		s.allocated = false
		c.rescindInverse(s)
		c.apply(allocator.SlaveRemoved{Slave: s.info.ID})
	}
}

// usersOf returns the numbers of the frameworks with tasks on a slave. The map is never ranged over.
func (c *Core) usersOf(s *slave) map[uint32]bool {
	users := map[uint32]bool{}
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		users[t.framework] = true
		slot = t.inSlave.next
	}
	return users
}

// announceSlaveLost answers the slave's deferred queries and sends a Failure, best effort, to its
// users and to the frameworks that want every one. If the slave has never registered with this
// leader, any framework may have tasks there.
func (c *Core) announceSlaveLost(s *slave, users map[uint32]bool) {
	c.answerDeferred(s)
	usersKnown := s.registered.first != 0
	failure := &message.Failure{Slave: s.info.ID}
	for n, f := range c.frameworks.all() {
		if f.state != frameworkLive || f.conn == 0 {
			continue
		}
		unconcerned := usersKnown && !users[n]
		if cn := c.conns[f.conn]; cn == nil || !cn.ownLosses || !unconcerned {
			c.sendToFramework(c.frameworks.mut(n), failure)
		}
	}
}

func (c *Core) executorExited(n uint32, s *slave, m *message.ExecutorExited) {
	fn, f, ok := c.frameworkOf(m.Framework)
	if !ok {
		c.orphanEnded(n, s, orphanKey{framework: m.Framework, executor: m.Executor})
		return
	}
	if !c.hasLaunchInFlight(s, fn, m) {
		c.removeExecutor(s, fn, m.Executor)
	}
	if f.conn != 0 {
		exit := m.Exit
		c.sendToFramework(f, &message.Failure{Slave: s.info.ID, Executor: m.Executor, Exit: &exit})
	}
	c.checkDrained(n, s)
}

// hasLaunchInFlight reports whether a task for the exited executor had not reached the slave yet.
// The slave will restart the executor for it, so its resources stay allocated.
func (c *Core) hasLaunchInFlight(s *slave, framework uint32, m *message.ExecutorExited) bool {
	var seen map[offer.TaskID]bool // never ranged over
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if t.framework == framework && t.state == offer.Staging && t.latest == offer.Staging && t.executor() == m.Executor {
			if seen == nil {
				seen = make(map[offer.TaskID]bool, len(m.Tasks))
				for _, id := range m.Tasks {
					seen[id] = true
				}
			}
			if !seen[t.id()] {
				return true
			}
		}
		slot = t.inSlave.next
	}
	return false
}

func (s *slave) executor(framework uint32, id offer.ExecutorID) *executor {
	for i := range s.executors {
		if e := &s.executors[i]; e.framework == framework && e.id == id {
			return e
		}
	}
	return nil
}

func (s *slave) addExecutor(e executor) {
	s.executors = append(s.executors, e)
}

// requestReregistration asks a slave to re-register and so report its true state. It is not offered
// meanwhile, because it would ignore a launch.
func (c *Core) requestReregistration(s *slave) {
	s.reregisterPending = true
	if s.extra != nil && s.extra.waiting != nil && s.extra.waiting.conn == s.conn {
		s.extra.waiting = nil // it predates the reason for this request
	}
	c.rescindSlave(s)
	if s.allocated {
		c.apply(allocator.SlaveActive{Slave: s.info.ID, Active: false})
	}
	c.send(s.conn, &message.Ping{Connected: false})
}

func (c *Core) removeExecutor(s *slave, framework uint32, id offer.ExecutorID) {
	e := s.executor(framework, id)
	if e == nil {
		return
	}
	gone := *e
	var rest []executor
	for i := range s.executors {
		if &s.executors[i] != e {
			rest = append(rest, s.executors[i])
		}
	}
	s.executors = rest
	c.recover(s, framework, gone.role, gone.resources, 0)
}

// recoveryBatch holds the resources of ended tasks that are not yet returned to the allocator.
// Tasks that end together are usually alike and share a framework and slave. The batch is flushed
// at the next Tick, or before any other allocator event.
type recoveryBatch struct {
	slave     offer.SlaveID
	framework offer.FrameworkID
	role      string
	resources resource.Resources // of each
	times     int64
}

// recoverBatched recovers an ended task's resources through the batch, without a filter.
func (c *Core) recoverBatched(s *slave, framework uint32, role string, r resource.Resources) {
	r = s.firm(r)
	if len(r) == 0 || !s.allocated {
		return
	}
	id := c.frameworks.get(framework).info.ID
	if p := &c.recoveries; p.times > 0 && p.resources.Same(r) && p.slave == s.info.ID && p.framework == id && p.role == role {
		p.times++
		return
	}
	c.flushRecoveries()
	c.recoveries = recoveryBatch{slave: s.info.ID, framework: id, role: role, resources: r, times: 1}
}

func (c *Core) flushRecoveries() {
	p := c.recoveries
	c.recoveries = recoveryBatch{}
	ev := allocator.Recovered{Allotment: allocator.Allotment{Framework: p.framework, Role: p.role, Slave: p.slave, Resources: p.resources}}
	if all, ok := p.resources.Times(p.times); ok {
		ev.Resources, p.times = all, 1
	}
	for range p.times {
		c.applyUnbatched(ev)
	}
}

// recover gives resources of a slave back to the allocator.
func (c *Core) recover(s *slave, framework uint32, role string, r resource.Resources, refuse time.Duration) {
	r = s.firm(r)
	if len(r) == 0 || !s.allocated {
		return
	}
	c.apply(allocator.Recovered{Allotment: allocator.Allotment{Framework: c.frameworks.mut(framework).info.ID, Role: role,
		Slave: s.info.ID, Resources: r}, Refuse: refuse})
}
