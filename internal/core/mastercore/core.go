package mastercore

import (
	"encoding/binary"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Core makes the master's decisions for one reign (leader epoch). It belongs to one goroutine;
// other goroutines read its Views.
type Core struct {
	cfg  Config
	out  []Effect // the effects of the Step in progress
	done bool     // resigned; Step does nothing

	// These groups of fields are defined in state.go, beside New.
	clocks
	connections
	allSlaves
	allFrameworks
	allOffers
	allTasks
	pendingWrites

	roles       ordered.Map[string, *registry.RoleRecord] // weights and quotas
	planner     planning                                  // demands, planned starts and preemption
	maintenance maintenanceState                          // when machines will be unavailable
	services    services                                  // service discovery
	restored    restoreHold                               // actions put off after a restore from a backup
	counts      counts                                    // running totals and metrics
}

// Step advances the core by one event and appends its effects to out. It is the only way to change
// the core. The caller must perform the effects in order, and report each Propose's outcome as an
// event.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if c.done {
		return out
	}
	if now != c.now { // events of a batch share their time, and comparing is faster than subtracting
		c.advanceTime(now)
	}

	c.out = out
	switch ev := ev.(type) {
	case Received: // a message from a slave, a framework or an operator
		c.received(ev)
	case Tick: // the Deadline has come
		c.doDueWork()
	case Disconnected:
		c.disconnected(ev.Conn)
	case Backlog: // a peer has fallen behind in reading, or has caught up
		c.handleBacklog(ev)
	case Committed: // a proposed registry write is in the replicated log
		c.committed(ev)
	case NotCommitted:
		c.notCommitted(ev)
	case Called: // an operator's call that the shell passes on
		c.operate(ev.Principal, &ev.Call, answerTo{token: ev.Token})
	case Supplied: // what pools of machines are doing for the waiting demands
		c.supplied(ev)
	case Flush: // the master is about to stop leading
		c.flushUsage()
	}

	out, c.out = c.out, nil
	return out
}

// received routes one message by its kind. A task's launch and acknowledgements come through
// fromFramework, and its statuses through fromSlave.
func (c *Core) received(ev Received) {
	peer := c.conns[ev.Conn]
	if peer == nil {
		peer = &conn{}
		c.conns[ev.Conn] = peer
	}
	peer.principal = ev.Principal
	peer.heardAt = c.tick

	if ev.Message == nil {
		c.refuseConn(ev.Conn, offer.ReasonMalformed, "empty message")
		return
	}

	kind := ev.Message.Kind()
	sentBySlave := kind >= message.KindSlaveRegister && kind < message.KindSlaveRegistered
	sentByFramework := kind >= message.KindSubscribe && kind < message.KindSubscribed || kind == message.KindToExecutor
	switch {
	case sentBySlave:
		c.counts.messages[kind]++
		c.fromSlave(ev.Conn, peer, ev.Message)
	case sentByFramework:
		c.counts.messages[kind]++
		c.fromFramework(ev.Conn, peer, ev.Message)
	default:
		c.refuseConn(ev.Conn, offer.ReasonUnsupported, "message of kind "+utoa(uint64(kind))+" is not for a master")
	}
}

// doDueWork handles a Tick. Long work is done a part at a time: Deadline asks for another Tick
// while any is left.
func (c *Core) doDueWork() {
	c.running.Observe(c.now) // add to the cluster's running time
	c.runTimers()            // pings, timeouts of slaves and frameworks, leases, retries
	c.expireOffers()         // rescind the offers that were not answered in time

	c.storePortHolders()        // commit which service holds each service port
	c.services.relay.publish(c) // send slaves the ports of private services, for their filters
	c.publishServices()         // send slaves the endpoints that have changed

	c.closeReconciles() // finish the reconciliations that waited for slaves after a failover
	c.runJobs()         // send the next part of one long answer

	c.allocate()          // offer the free resources; see offer.go
	c.makeInverseOffers() // ask frameworks to vacate the slaves that are due for maintenance
}

// Deadline reports when the core next needs a Tick; zero means never. While work is pending it is
// not after now. Step a Tick once the inbox is drained and the deadline has passed.
func (c *Core) Deadline() time.Time {
	if c.done {
		return time.Time{}
	}
	servicesBehind := c.services.pending() || c.portHoldersDue()
	answersBehind := c.reconcilesMayClose() || len(c.jobs) > 0
	tasksEnded := c.recoveries.times > 0
	if servicesBehind || answersBehind || tasksEnded || c.planner.busy(c.tick) {
		return c.now
	}

	var earliest moment
	consider := func(due moment) {
		if due != 0 && (earliest == 0 || due < earliest) {
			earliest = due
		}
	}
	if len(c.timers.queue) > 0 {
		consider(c.timers.queue[0].Value.at)
	}
	consider(c.planner.deadline())
	consider(c.services.portsDue())
	consider(c.services.relay.passes.deadline())
	if _, oldest, ok := c.offers.Min(); ok {
		consider(oldest.expires)
	}

	deadline := c.cfg.Allocator.Deadline()
	if earliest != 0 {
		if t := c.base.Add(time.Duration(earliest)); deadline.IsZero() || t.Before(deadline) {
			deadline = t
		}
	}
	return deadline
}

// advanceTime sets the core's clock, which never runs backwards.
func (c *Core) advanceTime(now time.Time) {
	if tick := moment(now.Sub(c.base)); tick > c.tick {
		c.tick, c.now = tick, now
		c.planner.setTime(tick, now)
	}
}

func (c *Core) emit(e Effect) { c.out = append(c.out, e) }

func (c *Core) send(to ConnID, m message.Message) { c.out = append(c.out, Send{to, m}) }

func (c *Core) note(n Note) { c.out = append(c.out, n) }

// apply sends an event to the allocator, after the resources of ended tasks that wait in a batch.
// Events were validated earlier, so a refusal is only logged.
func (c *Core) apply(ev allocator.Event) {
	c.flushRecoveries()
	c.applyUnbatched(ev)
}

func (c *Core) applyUnbatched(ev allocator.Event) {
	if err := c.cfg.Allocator.Apply(c.now, c.observe(ev)); err != nil {
		c.note(Note{Event: "allocator refused", Text: err.Error()})
	}
}

// in returns the moment that lies d from now. A moment counts nanoseconds since the core was made.
func (c *Core) in(d time.Duration) moment {
	return c.tick + moment(min(d, maxWait))
}

// maxWait keeps sums of moments far from overflow: a hundred years.
const maxWait = 100 * 365 * 24 * time.Hour

// refuseConn tells a peer why it is turned away and closes the connection.
func (c *Core) refuseConn(id ConnID, reason offer.Reason, text string) {
	c.send(id, &message.Error{Reason: reason, Message: text})
	c.emit(Close{id, offer.Refuse(reason, text)})
}

func (c *Core) disconnected(id ConnID) {
	peer := c.conns[id]
	if peer == nil {
		return
	}
	delete(c.conns, id)
	c.resumeJobs(peer) // a paused job must run to notice that its connection is gone
	if peer.standbyFor != 0 {
		c.frameworks.mut(peer.standbyFor).removeStandby(id)
	}
	switch peer.kind {
	case connSlave:
		c.dropFollower(id)
		c.services.relay.disconnect(id)
		if slave := c.slaves.mut(peer.of); slave.conn == id {
			c.handleSlaveDisconnect(peer.of, slave)
		}
	case connFramework:
		if framework := c.frameworks.mut(peer.of); framework.conn == id {
			c.handleFrameworkDisconnect(peer.of, framework)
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

// A job is work that is too long for one Step, such as reconciling all tasks of a framework.
type job interface {
	// run does a bounded amount of the work, and reports whether any is left.
	run(c *Core) bool
	// owner returns the number of the framework that the work is for, or zero if it is for several.
	owner() uint32
}

// runJobs gives the first job in the queue one turn.
func (c *Core) runJobs() {
	if len(c.jobs) == 0 {
		return
	}
	next := c.jobs[0]
	c.jobs = c.jobs[1:]
	if paused := c.pauseJob(next); paused { // its framework is behind in reading
		return
	}

	if unfinished := next.run(c); unfinished {
		c.jobs = append(c.jobs, next)
	} else if owner := next.owner(); owner != 0 {
		c.frameworks.mut(owner).jobs--
	}
}
