package frameworkcore

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

// Check verifies the core's invariants. It visits all state, so only tests call it after each Step.
func (c *Core) Check() error {
	d := &c.deliveries
	switch {
	case c.ended:
		return nil
	case c.subscribed && !c.connected:
		return fmt.Errorf("subscribed without a connection")
	case c.standingBy && (c.subscribed || !c.connected || c.heartbeatDeadline.IsZero()):
		return fmt.Errorf("standing by without a connection or a heartbeat deadline")
	case c.subscribed && c.framework.ID == "":
		return fmt.Errorf("subscribed without an id")
	case c.subscribed && c.heartbeatDeadline.IsZero():
		return fmt.Errorf("subscribed without a heartbeat deadline")
	case c.subscribed && c.reconcile.at.IsZero() && !c.teardown.requested:
		return fmt.Errorf("subscribed, but no reconciliation is planned")
	case c.subscribed && !c.teardown.requested && c.reconcile.implicit != c.reconcile.next.IsZero():
		return fmt.Errorf("subscribed, but no reconciliation of all tasks is planned")
	case c.connected && !c.subscribed && !c.standingBy && c.subscribeAt.IsZero():
		return fmt.Errorf("connected, but no subscription is planned")
	case d.open > c.cfg.MaxOutstanding:
		return fmt.Errorf("%d deliveries are outstanding (allowed: %d)", d.open, c.cfg.MaxOutstanding)
	case c.teardown.requested != !c.teardown.deadline.IsZero() || !c.teardown.retryAt.IsZero() != (c.subscribed && c.teardown.requested):
		return fmt.Errorf("the teardown's timers do not match its state (requested: %t)", c.teardown.requested)
	case d.queue.len() > 0 && d.open < c.cfg.MaxOutstanding && !c.teardown.requested:
		return fmt.Errorf("%d deliveries wait although the handler is free", d.queue.len())
	case len(d.recent) > c.cfg.Window:
		return fmt.Errorf("%d acknowledged updates are remembered (allowed: %d)", len(d.recent), c.cfg.Window)
	case d.heldCount > c.cfg.MaxHeld:
		return fmt.Errorf("%d statuses are held (allowed: %d)", d.heldCount, c.cfg.MaxHeld)
	case len(c.demands.byID) > offer.MaxDemands || (len(c.demands.byID) == 0) != (c.demands.bytes == 0):
		return fmt.Errorf("%d demands are counted with %d bytes", len(c.demands.byID), c.demands.bytes)
	case len(c.calls) > c.cfg.MaxCalls+1:
		return fmt.Errorf("%d calls wait (allowed: %d)", len(c.calls), c.cfg.MaxCalls)
	}
	if err := c.checkStore(); err != nil {
		return err
	}
	uuids, open := 0, 0
	for i := range d.outstanding.len() {
		x := d.outstanding.at(i)
		if x.message != nil {
			open++
		}
		if !x.uuid.IsZero() {
			uuids++
		}
	}
	kept := 0
	for k, list := range d.held {
		kept += len(list)
		if !k.uuid.IsZero() {
			uuids += len(list)
		}
	}
	if kept != d.heldCount {
		return fmt.Errorf("%d statuses are held, but %d are counted", kept, d.heldCount)
	}
	if open != d.open {
		return fmt.Errorf("%d deliveries are outstanding, but %d are counted", open, d.open)
	}
	for i := range d.queue.len() {
		if !d.queue.at(i).uuid.IsZero() {
			uuids++
		}
	}
	for _, u := range d.recent {
		if d.updates[u] != acknowledged {
			return fmt.Errorf("update %v is in the window, but not marked as acknowledged", u)
		}
	}
	if uuids+len(d.recent) != len(d.updates) {
		return fmt.Errorf("T3: %d updates are in flight and %d acknowledged, but %d are tracked", uuids, len(d.recent), len(d.updates))
	}
	for id := range c.reconcile.waiting {
		if (!c.subscribed || c.teardown.requested) && c.reconcile.at.IsZero() {
			break
		}
		if c.tasks[id] == nil && c.reconcile.at.IsZero() {
			return fmt.Errorf("T8: unknown task %q awaits reconciliation with no retry planned", id)
		}
	}
	return nil
}
