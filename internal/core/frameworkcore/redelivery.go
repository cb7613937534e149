package frameworkcore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// redeliveries holds refused terminal statuses that have no UUID. No slave resends those, so the
// session delivers them again itself.
type redeliveries struct {
	at   time.Time // of the next attempt; zero means none
	list []*message.Update
	has  map[offer.TaskID]bool // the tasks in list; never ranged over
}

// scheduleRedelivery makes sure that a status without a UUID reaches the handler later. A terminal
// status is kept as it is. Any other may be stale by then, so its task is reconciled instead.
func (c *Core) scheduleRedelivery(st *offer.Status) {
	if c.teardown.requested {
		return
	}
	if !st.State.Terminal() {
		if t := c.tasks[st.TaskID]; t != nil {
			t.forceDelivery = true
			if !t.delivered {
				c.spoilMark()
				c.wait.miss(st.TaskID)
			}
			if c.subscribed { // otherwise the next subscription asks
				c.reconcileSoon(st.TaskID)
			}
		}
		return
	}
	if len(c.redeliveries.list) >= c.cfg.MaxQueued {
		c.wait.hear(st.TaskID) // it has ended, and may never be reported again
		return
	}
	if c.redeliveries.has == nil {
		c.redeliveries.has = map[offer.TaskID]bool{}
	}
	c.wait.miss(st.TaskID)
	c.redeliveries.has[st.TaskID] = true
	c.redeliveries.list = append(c.redeliveries.list, &message.Update{Status: st})
	if c.redeliveries.at.IsZero() {
		c.redeliveries.at = c.now.Add(c.cfg.ReconcileBackoff)
	}
}

// forget drops the statuses of a task whose end the handler has accepted meanwhile (T2).
func (a *redeliveries) forget(id offer.TaskID) {
	if !a.has[id] {
		return
	}
	delete(a.has, id)
	a.list = slices.DeleteFunc(a.list, func(m *message.Update) bool { return m.Status.TaskID == id })
	if len(a.list) == 0 {
		*a = redeliveries{}
	}
}

func (c *Core) redeliver() {
	list := c.redeliveries.list
	c.redeliveries = redeliveries{}
	for _, m := range list {
		c.enqueueUpdate(c.tasks[m.Status.TaskID], m)
	}
}
