package frameworkcore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// A trackedTask is a task that the session has launched or heard of. It is tracked until the
// handler accepts its terminal status.
type trackedTask struct {
	slave         offer.SlaveID
	lease         time.Duration // as launched by this session; zero means none or unknown
	launchedAt    time.Time     // when it was launched
	inWindow      *windowShare  // nil unless its launch is large and has had no status
	delivered     bool          // the handler has accepted a status, whose state is in state
	reachedSlave  bool          // its slave has reported it, directly or through a master
	state         offer.State
	kill          *message.KillTask // the requested kill, repeated after each subscription
	ready         *message.SetReady // likewise
	killOnly      bool              // tracked only for a kill; a launch with this ID is a new task
	forceDelivery bool              // deliver its next status even if the state is unchanged
	pendingEnds   int               // its terminal statuses that are in flight to the handler

	ended   bool // its slave has reported its end, so a master says nothing more when the slave is lost
	recheck bool // its reconciliation was skipped for a pending end; do it if that is refused
}

// endPending reports whether a terminal status is in flight to the handler. Reconciling or killing
// the task meanwhile would bring a second end, from a node that has forgotten it (T2).
func (t *trackedTask) endPending() bool { return t.pendingEnds > 0 }

// handleUpdate delivers a status, unless it is a duplicate or reconciliation found no change.
func (c *Core) handleUpdate(m *message.Update) {
	st := m.Status
	c.markReconciled(st.TaskID)
	d := &c.deliveries
	if !st.UUID.IsZero() {
		if d.updates[st.UUID] != 0 {
			c.forgetLateKill(st)
		}
		switch d.updates[st.UUID] {
		case acknowledged:
			c.acknowledge(st)
			return
		case inFlight:
			return
		}
	}
	t := c.tasks[st.TaskID]
	if t == nil {
		if st.State.Terminal() || st.State == offer.Unknown {
			c.enqueueUpdate(nil, m)
			return
		}
		// This session did not launch it, or has seen its end already: it may have run.
		t = &trackedTask{state: offer.Staging, reachedSlave: true}
		c.tasks[st.TaskID] = t
	}
	c.leaveWindow(t)
	if st.SlaveID != "" {
		t.slave = st.SlaveID
	}
	// A master knows that a task runs only from its slave, which may have reported it to an earlier
	// session of this framework.
	t.killOnly = false
	t.ended = t.ended || !st.UUID.IsZero() && st.State.Terminal()
	c.resendKillIfRunning(t, st)
	t.reachedSlave = t.reachedSlave || !st.UUID.IsZero() || st.State == offer.Starting || st.State == offer.Running || st.State == offer.Killing
	if st.UUID.IsZero() && st.Reason == offer.ReasonReconciliation && t.delivered && t.state == st.State && !t.forceDelivery {
		return // the session's own reconciliation found no change
	}
	t.forceDelivery = taskend.Unheard(st) // the next one says that its slave is back
	c.enqueueUpdate(t, c.refineGone(t, m))
}

// refineGone turns TASK_GONE into TASK_DROPPED for a launch that died with a leader (T1). The next
// leader knows only that the slave lacks the task. The session also knows that no slave has
// reported it, and a slave resends statuses until they are acknowledged, so the task never started.
//
// That reasoning fails in three cases, which stay TASK_GONE. A task without checkpointing may have
// ended with its slave. The master itself acknowledges a task whose lease is over, which takes at
// least half of the lease. A status with a message repeats the slave's own reason, such as a
// reboot.
//
// A framework that is not partition-aware gets TASK_LOST in any case.
func (c *Core) refineGone(t *trackedTask, m *message.Update) *message.Update {
	unknown := m.Status.UUID.IsZero() && m.Status.Reason == offer.ReasonReconciliation && m.Status.State == offer.Gone && m.Status.Message == ""
	if t.reachedSlave || c.framework.NoCheckpoint || !unknown {
		return m
	}
	if t.lease > 0 && !c.now.Before(t.launchedAt.Add(t.lease/2)) {
		return m
	}
	st := *m.Status
	st.State = offer.Dropped
	st.Message = "the launch did not reach the slave"
	return &message.Update{Status: &st}
}

// enqueueUpdate queues an update. When the queue is full, an update with a UUID is left for its
// slave to resend, and one without is scheduled for redelivery.
func (c *Core) enqueueUpdate(t *trackedTask, m *message.Update) {
	noRoom := c.queueFull() || c.queueNearlyFull() && !m.Status.State.Terminal()
	if m.Status.UUID.IsZero() && noRoom {
		c.logEvent("update put off", m.Status.TaskID, offer.ReasonSlowConsumer, "the handler is too slow")
		c.scheduleRedelivery(m.Status)
		return
	}
	if c.enqueue(delivery{message: m, uuid: m.Status.UUID, task: t}) && t != nil && m.Status.State.Terminal() {
		t.pendingEnds++
	}
}

// finishUpdate acknowledges a status that the handler accepted (ok), or arranges for a refused one
// to come again.
func (c *Core) finishUpdate(st *offer.Status, t *trackedTask, ok bool) {
	if t != nil && st.State.Terminal() {
		t.pendingEnds--
	}
	if !ok {
		c.logEvent("update not taken over", st.TaskID, st.Reason, st.State.String())
		if st.UUID.IsZero() {
			c.scheduleRedelivery(st)
		} else if t != nil && t.recheck && !t.endPending() && c.subscribed { // otherwise the next subscription asks
			t.recheck = false
			c.reconcileSoon(st.TaskID)
		}
		return
	}
	c.wait.hear(st.TaskID)
	if !st.UUID.IsZero() {
		c.deliveries.markAcknowledged(st.UUID, c.cfg.Window)
		c.acknowledge(st)
	}
	switch {
	case t == nil:
		c.forgetLateKill(st)
	case st.State.Terminal() || st.State == offer.Unknown:
		if c.tasks[st.TaskID] == t {
			c.leaveWindow(t)
			delete(c.tasks, st.TaskID)
		}
		c.redeliveries.forget(st.TaskID)
	default:
		t.delivered, t.state = true, st.State
	}
}

// forgetLateKill drops a kill that was requested while the task's end was in flight. The slave
// forgets the task once the end is acknowledged, and would answer a repeated kill with a second end
// (T2).
func (c *Core) forgetLateKill(st *offer.Status) {
	if t := c.tasks[st.TaskID]; t != nil && t.killOnly && st.State.Terminal() {
		delete(c.tasks, st.TaskID)
	}
}

// acknowledge tells the slave that the status was accepted. Without a connection the slave resends
// the update, which is acknowledged then.
func (c *Core) acknowledge(st *offer.Status) {
	if c.subscribed {
		c.send(&message.Acknowledge{Slave: st.SlaveID, Task: st.TaskID, UUID: st.UUID})
	}
}

func (c *Core) handleOperationUpdate(m *message.OperationUpdate) {
	u := m.Status.UUID
	switch c.deliveries.updates[u] {
	case acknowledged:
		c.acknowledgeOperation(&m.Status)
		return
	case inFlight:
		return
	}
	c.enqueue(delivery{message: m, uuid: u})
}

func (c *Core) acknowledgeOperation(st *offer.OperationStatus) {
	if c.subscribed {
		c.send(&message.AcknowledgeOperation{Slave: st.SlaveID, Operation: st.ID, UUID: st.UUID})
	}
}

// resendKills repeats the kills of tasks that have not ended, because no master or slave repeats a
// lost kill.
func (c *Core) resendKills() {
	var kills []*message.KillTask
	for _, t := range c.tasks { // in any order: they are sorted next
		if t.kill != nil && !t.endPending() {
			kills = append(kills, t.kill)
		}
	}
	slices.SortFunc(kills, func(a, b *message.KillTask) int { return cmp.Compare(a.Task, b.Task) })
	for _, kill := range kills {
		c.send(kill)
	}
}

// resendKillIfRunning repeats a task's kill when a master reports it as running. That master may
// have received the kill before it knew the task.
func (c *Core) resendKillIfRunning(t *trackedTask, st *offer.Status) {
	runs := st.State == offer.Staging || st.State == offer.Starting || st.State == offer.Running
	if t.kill == nil || t.endPending() || !runs || t.kill.Slave != "" && st.Reason != offer.ReasonReconciliation {
		return
	}
	kill := *t.kill
	kill.Slave = t.slave
	t.kill = &kill
	c.send(&kill)
}
