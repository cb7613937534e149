package frameworkcore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A heldKey identifies a held status. Statuses without a UUID are interchangeable if they report
// the same state of the same task.
type heldKey struct {
	task  offer.TaskID
	uuid  offer.UUID
	state offer.State
}

func heldKeyOf(st *offer.Status) heldKey {
	return heldKey{task: st.TaskID, uuid: st.UUID, state: st.State}
}

// hold keeps a status that the handler will acknowledge later, and reports whether there was room.
// The status stays in flight, so a resend by its slave or by another master is neither delivered
// nor acknowledged meanwhile.
func (c *Core) hold(d delivery) bool {
	m, is := d.message.(*message.Update)
	if !is {
		return false
	}
	h := &c.deliveries
	if h.heldCount >= c.cfg.MaxHeld {
		c.logEvent("update not held", m.Status.TaskID, offer.ReasonLimitReached, "the handler keeps too many")
		return false
	}
	k := heldKeyOf(m.Status)
	h.held[k] = append(h.held[k], d)
	h.heldCount++
	c.wait.hear(m.Status.TaskID)
	if d.task != nil && !m.Status.State.Terminal() {
		d.task.delivered, d.task.state = true, m.Status.State // reconciliation need not report it again
	}
	return true
}

// acknowledgeHeld acknowledges a status that the handler held. This call can overtake the Handled
// event that reports the hold.
func (c *Core) acknowledgeHeld(st *offer.Status) {
	h, k := &c.deliveries, heldKeyOf(st)
	if list := h.held[k]; len(list) > 0 {
		d := list[0]
		h.heldCount--
		if len(list) == 1 {
			delete(h.held, k)
		} else {
			h.held[k] = slices.Delete(list, 0, 1)
		}
		if task := d.task; task != nil && !st.State.Terminal() && st.State != offer.Unknown {
			d.task = nil // hold has recorded this state, which may be stale by now
		}
		c.finishUpdate(d.message.(*message.Update).Status, d.task, true)
		return
	}
	for i := range h.outstanding.len() {
		d := h.outstanding.at(i)
		if m, is := d.message.(*message.Update); is && !d.ackedEarly && heldKeyOf(m.Status) == k {
			d.ackedEarly = true
			return
		}
	}
	c.logEvent("acknowledged and not held", st.TaskID, offer.ReasonNone, st.State.String())
}
