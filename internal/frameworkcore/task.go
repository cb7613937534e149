package frameworkcore

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
)

// known is a task that the session launched or has heard of, until its end was taken over by the handler.
type known struct {
	slave offer.SlaveID
	lease time.Duration // as launched by this session; zero: none, or not known
	since time.Time     // when it was launched, with a lease
	told  bool          // the handler has taken a status over
	heard bool          // its slave has told of it, or a master that had heard so
	state offer.State
	kill  *message.KillTask // asked, and repeated after each subscription
	ready *message.SetReady // likewise
	named bool              // known by its kill alone: a task that is launched under its id is another
	asked bool              // the user wants to hear its state, even if it is not news
	ends  int               // told of it, and queued or in the handler's hands

	ended   bool // its slave has reported its end, so a master says nothing more when the slave is lost
	recheck bool // a question was skipped while the handler had its end; ask if the handler refuses it
}

// over reports whether the session has heard of the task's end. The handler takes it in its own time; to ask for the task, or to kill it, would
// only bring a second end, from somebody who does not know it any more (T2).
func (t *known) over() bool { return t.ends > 0 }

func (c *Core) sortedTasks() []offer.TaskID { return slices.Sorted(maps.Keys(c.tasks)) }

// updated delivers a status unless the handler has it already.
func (c *Core) updated(m *message.Update) {
	st := m.Status
	c.answered(st.TaskID)
	d := &c.deliver
	if !st.UUID.IsZero() {
		if d.updates[st.UUID] != 0 {
			c.killedTooLate(st)
		}
		switch d.updates[st.UUID] {
		case takenOver:
			c.acknowledge(st)
			return
		case onItsWay:
			return
		}
	}
	t := c.tasks[st.TaskID]
	if t == nil {
		if st.State.Terminal() || st.State == offer.Unknown {
			c.pushUpdate(nil, m)
			return
		}
		// This session did not launch it, or has seen its end already: it may have run.
		t = &known{state: offer.Staging, heard: true}
		c.tasks[st.TaskID] = t
	}
	if st.SlaveID != "" {
		t.slave = st.SlaveID
	}
	// What a master knows to run it knows from the slave, which may have told another session of this framework before.
	t.named = false
	t.ended = t.ended || !st.UUID.IsZero() && st.State.Terminal()
	c.killThere(t, st)
	t.heard = t.heard || !st.UUID.IsZero() || st.State == offer.Starting || st.State == offer.Running || st.State == offer.Killing
	if st.UUID.IsZero() && st.Reason == offer.ReasonReconciliation && t.told && t.state == st.State && !t.asked {
		return // the session asked on its own account, and this is no news
	}
	t.asked = false
	c.pushUpdate(t, c.droppedIfUnheard(t, m))
}

// droppedIfUnheard sharpens the master's answer about a launch that did not reach its slave because a leader died on the way (T1). The next
// leader knows only that the slave does not have the task, and says gone. The session knows that no slave has ever told of it; a slave that
// had taken it would do so until it is acknowledged: so it was never started. A framework that is not partition-aware is told lost anyway.
// One of a framework without checkpoints may have run, and have gone with its slave. A task whose lease was over is acknowledged by the master, and
// forgotten: it may have run to its end. That takes half of a lease at least. Of a task that is gone by its slave's word, such as by the end of its
// machine, a master repeats why.
func (c *Core) droppedIfUnheard(t *known, m *message.Update) *message.Update {
	unknown := m.Status.UUID.IsZero() && m.Status.Reason == offer.ReasonReconciliation && m.Status.State == offer.Gone && m.Status.Message == ""
	if t.heard || c.framework.NoCheckpoint || !unknown {
		return m
	}
	if t.lease > 0 && !c.now.Before(t.since.Add(t.lease/2)) {
		return m
	}
	st := *m.Status
	st.State = offer.Dropped
	st.Message = "the launch did not reach the slave"
	return &message.Update{Status: &st}
}

// pushUpdate queues an update. When there is no room, one that its slave repeats is left to that, and one that is told once, such as the
// answers to a long reconciliation, is asked for again.
func (c *Core) pushUpdate(t *known, m *message.Update) {
	if m.Status.UUID.IsZero() && c.full() {
		c.note("update put off", m.Status.TaskID, offer.ReasonSlowConsumer, "the handler is too slow")
		c.keepForLater(m.Status)
		return
	}
	if c.push(delivery{message: m, uuid: m.Status.UUID, task: t}) && t != nil && m.Status.State.Terminal() {
		t.ends++
	}
}

func (c *Core) updateHandled(st *offer.Status, t *known, ok bool) {
	if t != nil && st.State.Terminal() {
		t.ends--
	}
	if !ok {
		c.note("update not taken over", st.TaskID, st.Reason, st.State.String())
		if st.UUID.IsZero() {
			c.keepForLater(st)
		} else if t != nil && t.recheck && !t.over() && c.subscribed { // otherwise the next subscription asks
			t.recheck = false
			c.askSoon(st.TaskID)
		}
		return
	}
	if !st.UUID.IsZero() {
		c.deliver.took(st.UUID, c.cfg.Window)
		c.acknowledge(st)
	}
	switch {
	case t == nil:
		c.killedTooLate(st)
	case st.State.Terminal() || st.State == offer.Unknown:
		if c.tasks[st.TaskID] == t {
			delete(c.tasks, st.TaskID)
		}
		c.again.forget(st.TaskID)
	default:
		t.told, t.state = true, st.State
	}
}

// killedTooLate forgets a kill of a task whose end was on its way already. Its slave forgets the task once that is acknowledged, and would answer the
// kill that is repeated to the next leader with a second end (T2).
func (c *Core) killedTooLate(st *offer.Status) {
	if t := c.tasks[st.TaskID]; t != nil && t.named && st.State.Terminal() {
		delete(c.tasks, st.TaskID)
	}
}

// acknowledge tells the slave that the status was taken over. Without a connection it is not told, repeats the update, and is told then.
func (c *Core) acknowledge(st *offer.Status) {
	if c.subscribed {
		c.send(&message.Acknowledge{Slave: st.SlaveID, Task: st.TaskID, UUID: st.UUID})
	}
}

func (c *Core) operationUpdated(m *message.OperationUpdate) {
	u := m.Status.UUID
	switch c.deliver.updates[u] {
	case takenOver:
		c.acknowledgeOperation(&m.Status)
		return
	case onItsWay:
		return
	}
	c.push(delivery{message: m, uuid: u})
}

func (c *Core) acknowledgeOperation(st *offer.OperationStatus) {
	if c.subscribed {
		c.send(&message.AcknowledgeOperation{Slave: st.SlaveID, Operation: st.ID, UUID: st.UUID})
	}
}

// killAgain repeats the kills of tasks that have not ended, since a kill that is lost on its way is nobody's to repeat.
func (c *Core) killAgain() {
	var kills []*message.KillTask
	for _, t := range c.tasks { // in any order: they are sorted next
		if t.kill != nil && !t.over() {
			kills = append(kills, t.kill)
		}
	}
	slices.SortFunc(kills, func(a, b *message.KillTask) int { return cmp.Compare(a.Task, b.Task) })
	for _, kill := range kills {
		c.send(kill)
	}
}

// killThere repeats the kill of a task to a master that says that it runs: it may have heard the kill when it did not know the task yet.
func (c *Core) killThere(t *known, st *offer.Status) {
	runs := st.State == offer.Staging || st.State == offer.Starting || st.State == offer.Running
	if t.kill == nil || t.over() || !runs || t.kill.Slave != "" && st.Reason != offer.ReasonReconciliation {
		return
	}
	kill := *t.kill
	kill.Slave = t.slave
	t.kill = &kill
	c.send(&kill)
}
