package slavecore

import (
	"cmp"
	"crypto/subtle"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// fromExecutor handles an executor's message. A protocol violation closes only its own connection.
func (c *Core) fromExecutor(ev FromExecutor) {
	if m, ok := ev.Message.(*message.ExecutorSubscribe); ok {
		c.subscribe(ev.Conn, m)
		return
	}
	e := c.executors[ev.Conn]
	if e == nil {
		c.emit(CloseExecutor{Conn: ev.Conn, Refusal: offer.Refuse(offer.ReasonUnauthenticated, "slave: the first message must be a subscription")})
		return
	}
	switch m := ev.Message.(type) {
	case *message.ExecutorUpdate:
		c.executorUpdate(e, m.Status)
	case *message.ExecutorMessage:
		if len(m.Data) > message.MaxDataBytes {
			c.disconnectExecutor(e, offer.ReasonTooLarge, fmt.Sprintf("slave: message: data has %d bytes (allowed: at most %d)", len(m.Data), message.MaxDataBytes))
			return
		}
		if c.registration.registered && c.allowMessage(e, len(m.Data)) {
			c.send(&message.FromExecutor{Framework: e.fw.id, Slave: c.slave.ID, Executor: e.info.ID, Data: m.Data})
		}
	default:
		c.disconnectExecutor(e, offer.ReasonUnsupported, "slave: not a message from an executor")
	}
}

const (
	messagePeriod = 16 * time.Second // the token bucket's refill time; about a master's longest stall
	messageHead   = 256              // approximate overhead of a message, in bytes
	messageShare  = 4                // one executor gets at most 1/messageShare
)

// allowMessage charges a message to the token buckets, and returns false if it must be dropped. The
// queue to the master is bounded, so chatty executors could otherwise cost the slave its
// connection.
func (c *Core) allowMessage(e *executor, bytes int) bool {
	cost := messagePeriod * time.Duration(messageHead+bytes) / time.Duration(c.cfg.MaxMessageBytes)
	own, all := e.bucketFullAt, c.bucketFullAt
	if own.Before(c.now) {
		own = c.now
	}
	if all.Before(c.now) {
		all = c.now
	}
	own, all = own.Add(messageShare*cost), all.Add(cost)
	if full := c.now.Add(messagePeriod); own.After(full) || all.After(full) {
		if c.mayLog(&c.dropLogged) {
			c.note("message dropped", e.fw.id, "", offer.ReasonLimitReached, fmt.Sprintf("executor %.60q, or all executors together, exceed the message rate limit", e.info.ID))
		}
		return false
	}
	e.bucketFullAt, c.bucketFullAt = own, all
	return true
}

// disconnectExecutor closes an executor's connection. The executor may subscribe again.
func (c *Core) disconnectExecutor(e *executor, reason offer.Reason, text string) {
	c.note("executor cut", e.fw.id, "", reason, text)
	conn := e.conn
	c.executorDisconnected(conn)
	c.emit(CloseExecutor{Conn: conn, Refusal: offer.Refuse(reason, text)})
}

func (c *Core) executorDisconnected(conn uint64) {
	e := c.executors[conn]
	if e == nil {
		return
	}
	delete(c.executors, conn)
	e.conn = 0
	if e.phase == execSubscribed {
		c.timers.arm(&e.timer, c.now.Add(c.cfg.ExecutorRecoveryTimeout))
	}
}

// subscribe authenticates an executor by its token, accepts its unacknowledged updates, and resends
// the launches that it missed.
func (c *Core) subscribe(conn uint64, m *message.ExecutorSubscribe) {
	var e *executor
	if f := c.frameworks.get(m.Framework); f != nil {
		e = f.executors.get(m.Executor)
	}
	if e == nil || e.builtin || !e.submitted || subtle.ConstantTimeCompare([]byte(e.token), []byte(m.Token)) != 1 {
		if c.mayLog(&c.refusalLogged) {
			c.note("executor refused", "", "", offer.ReasonUnauthenticated, fmt.Sprintf("%.80q of %.80q", m.Executor, m.Framework))
		}
		c.emit(CloseExecutor{Conn: conn, Refusal: offer.Refuse(offer.ReasonUnauthenticated, "slave: unknown executor, or wrong token")})
		return
	}
	if other := c.executors[conn]; other != nil && other != e {
		c.disconnectExecutor(other, offer.ReasonInvalidField, "slave: one connection subscribed two executors")
		return
	}
	if e.conn != 0 && e.conn != conn {
		old := e.conn
		delete(c.executors, old)
		c.emit(CloseExecutor{Conn: old, Refusal: offer.Refuse(offer.ReasonFrameworkConflict, "slave: the executor subscribed on another connection")})
	}
	e.conn = conn
	c.executors[conn] = e
	c.emit(SendExecutor{Conn: conn, Message: &message.ExecutorSubscribed{Slave: c.slave, Framework: *e.fw.info, Executor: e.info}})
	if e.phase == execStarting {
		e.phase = execSubscribed
	}
	c.stopAwaiting(e)
	if e.phase == execSubscribed {
		c.timers.stop(&e.timer)
	}
	for i := range m.Updates {
		if e.conn != conn || e.phase == execEnded {
			return
		}
		c.executorUpdate(e, m.Updates[i])
	}
	if e.conn != conn {
		return
	}
	if e.phase == execStopping {
		c.emit(SendExecutor{Conn: conn, Message: &message.ExecutorStop{}})
		return
	}
	c.resendLaunches(e, m)
	for t := range e.tasks.all {
		c.reportOutdated(t)
	}
}

// resendLaunches queues the tasks that never reached the executor, and repeats the kills.
func (c *Core) resendLaunches(e *executor, m *message.ExecutorSubscribe) {
	has := make(map[offer.TaskID]bool, len(m.Tasks))
	for i := range m.Tasks {
		has[m.Tasks[i].ID] = true
	}
	for t := range e.tasks.all {
		if t.phase != phaseSent {
			continue
		}
		lost := t.state == offer.Staging && !has[t.info.ID]
		switch {
		case lost && t.kill != nil:
			t.phase = phaseQueued
			c.performKill(t, 0)
		case lost && c.oldLaunchExpired(t):
			t.phase = phaseQueued
			c.update(t, c.report(t, offer.Dropped, offer.ReasonSlaveDisconnected, "the launch expired before it reached its executor"), nil)
		case lost:
			t.phase = phaseQueued
			e.queue = append(e.queue, t)
		case t.kill != nil:
			c.performKill(t, max(t.kill.at.Sub(c.now), 0))
		}
	}
	c.touch(e)
}

// executorUpdate validates and journals an update, and acknowledges it once it is on disk.
func (c *Core) executorUpdate(e *executor, st offer.Status) {
	t := e.fw.tasks.get(st.TaskID)
	switch {
	case !st.State.Valid() || st.State == offer.Staging || st.State == offer.Unreachable || st.State == offer.Unknown || st.State == offer.GoneByOperator:
		c.disconnectExecutor(e, offer.ReasonInvalidField, fmt.Sprintf("slave: update of task %.60q: state %v cannot be reported by an executor", st.TaskID, st.State))
		return
	case st.UUID.IsZero():
		c.disconnectExecutor(e, offer.ReasonInvalidField, fmt.Sprintf("slave: update of task %.60q: has no uuid", st.TaskID))
		return
	case message.PayloadSize(&st) > c.cfg.MaxUpdateBytes:
		c.disconnectExecutor(e, offer.ReasonTooLarge, fmt.Sprintf("slave: update of task %.60q: message, data and labels have %d bytes (allowed: %d)", st.TaskID,
			message.PayloadSize(&st), c.cfg.MaxUpdateBytes))
		return
	case offercheck.SizeOfResources(st.Limitation) > c.cfg.MaxUpdateBytes:
		c.disconnectExecutor(e, offer.ReasonTooLarge, fmt.Sprintf("slave: update of task %.60q: limitation has %d bytes (allowed: %d)", st.TaskID,
			offercheck.SizeOfResources(st.Limitation), c.cfg.MaxUpdateBytes))
		return
	case t != nil && t.exec != e:
		c.disconnectExecutor(e, offer.ReasonInvalidField, fmt.Sprintf("slave: update of task %.60q, which is not this executor's", st.TaskID))
		return
	case t == nil || t.gone:
		c.ackExecutor(e, &st) // it is over and acknowledged, so the executor need not keep the update
		return
	case t.stream.find(st.UUID) != nil:
		if t.stream.find(st.UUID).durable {
			c.ackExecutor(e, &st)
		}
		return
	case t.seen.has(st.UUID):
		c.ackExecutor(e, &st)
		return
	case !offercheck.CanFollow(t.state, st.State):
		c.note("illegal transition", e.fw.id, st.TaskID, offer.ReasonInvalidField, fmt.Sprintf("%v after %v", st.State, t.state))
		c.ackExecutor(e, &st)
		return
	case len(t.stream.entries) >= c.cfg.MaxUpdates && !st.State.Terminal():
		// The update is dropped. A disconnected executor would only retry it, and all later ones,
		// forever.
		if c.mayLog(&c.dropLogged) {
			c.note("update left out", e.fw.id, st.TaskID, offer.ReasonLimitReached, fmt.Sprintf("%v: %d updates of the task wait to be acknowledged",
				st.State, len(t.stream.entries)))
		}
		c.ackExecutor(e, &st)
		return
	}
	if t.phase == phaseQueued {
		t.phase = phaseSent // it knows the task already
	}
	t.seen.add(st.UUID)
	st.SlaveID, st.ExecutorID, st.Source, st.UnreachableTime = c.slave.ID, e.info.ID, offer.SourceExecutor, time.Time{}
	if st.Time.IsZero() {
		st.Time = c.now
	}
	st.Container = e.where
	st.Outdated = !st.State.Terminal() && c.isOutdated(t)
	interrupted := st.State == offer.Failed && t.kill != nil && t.kill.reason == offer.ReasonSlaveRestarted
	killed := st.State == offer.Killed && t.kill != nil
	if (killed || interrupted) && st.Reason == offer.ReasonNone {
		st.State, st.Reason = c.killedState(t), t.kill.reason
		st.Message = cmp.Or(st.Message, t.kill.text)
	}
	if c.leaving() && t.kill == nil && st.State == offer.Killed { // its executor was asked to shut down
		st.Reason = cmp.Or(st.Reason, e.reason)
	}
	c.update(t, &report{Status: st}, e)
}

// mayLog allows one log line a second, so that executors cannot flood the log.
func (c *Core) mayLog(last *time.Time) bool {
	if c.now.Before(last.Add(time.Second)) {
		return false
	}
	*last = c.now
	return true
}

func (c *Core) ackExecutor(e *executor, st *offer.Status) {
	if e.conn != 0 {
		c.emit(SendExecutor{Conn: e.conn, Message: &message.ExecutorAck{Task: st.TaskID, UUID: st.UUID}})
	}
}
