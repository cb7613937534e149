package frameworkcore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A status from the master takes this path, as do offers and other messages for the Scheduler:
//
//  1. enqueueUpdate (task.go) passes it to enqueue, unless deliveries.updates shows a repeat.
//  2. dispatch emits Deliver, and the shell calls the user's handler, Scheduler.Status.
//  3. The handler's result comes back as Handled. If it was nil, handleResult has finishUpdate
//     (task.go) send the acknowledgement. Otherwise the slave will send the status again.

// A delivery is one message for the handler. The handler may hold a status, to acknowledge it
// later; see held.go.
type delivery struct {
	message     message.Message
	uuid        offer.UUID   // of an update that needs an acknowledgement
	task        *trackedTask // of an update; nil if the task is not tracked
	mustDeliver bool         // queued even when the queue is full
	ackedEarly  bool         // the handler held it, and acknowledged it before it had returned
}

// deliveries is the ordered queue of messages for the handler. The shell has at most
// Config.MaxOutstanding of them at once, so a slow handler slows only its own framework.
//
// Every UUID in updates is in exactly one of queue, outstanding, held and recent.
type deliveries struct {
	seq         uint64 // of the last delivery given to the shell
	queue       fifo[delivery]
	outstanding fifo[delivery] // given to the shell, up to seq; answered ones have no message
	open        int            // outstanding deliveries without an answer
	updates     map[offer.UUID]updateStage
	recent      []offer.UUID           // a ring of the latest acknowledged updates
	next        int                    // the oldest entry of recent, once it is full
	held        map[heldKey][]delivery // held by the handler, in order
	heldCount   int                    // the number of deliveries in held
}

// An updateStage is the progress of an update that the session has seen. Zero means not seen.
type updateStage uint8

const (
	inFlight updateStage = iota + 1 // queued, outstanding or held
	acknowledged
)

func (d *deliveries) init() {
	d.updates, d.held = map[offer.UUID]updateStage{}, map[heldKey][]delivery{}
}

// markAcknowledged remembers an acknowledged update, and forgets the oldest beyond size.
func (d *deliveries) markAcknowledged(u offer.UUID, size int) {
	if len(d.recent) < size {
		d.recent = append(d.recent, u)
	} else {
		delete(d.updates, d.recent[d.next])
		d.recent[d.next] = u
		d.next = (d.next + 1) % size
	}
	d.updates[u] = acknowledged
}

// queueFull reports whether messages that can be sent again should be refused.
func (c *Core) queueFull() bool { return c.deliveries.queue.len() >= c.cfg.MaxQueued }

// queueNearlyFull reports whether answers to a reconciliation should be put off. They come by the
// thousand, and must leave room for offers and for updates, which a slave resends only after a backoff.
func (c *Core) queueNearlyFull() bool {
	return c.deliveries.queue.len() >= c.cfg.MaxQueued-c.cfg.MaxQueued/10
}

// enqueue queues a message for the handler, and reports whether there was room. Rescinds and
// changes of the connection are always queued. They cannot grow the queue without bound, because
// each only cancels earlier messages.
func (c *Core) enqueue(d delivery) bool {
	if c.queueFull() && !d.mustDeliver {
		switch d.message.(type) {
		case *message.Rescind, *message.Leader, *message.Subscribed:
		default:
			c.logEvent("delivery dropped", "", offer.ReasonSlowConsumer, "the handler is too slow")
			return false
		}
	}
	if !d.uuid.IsZero() {
		c.deliveries.updates[d.uuid] = inFlight
	}
	c.deliveries.queue.push(d)
	return true
}

// dispatch gives the shell as many deliveries as it may hold.
func (c *Core) dispatch() {
	d := &c.deliveries
	for d.queue.len() > 0 && d.open < c.cfg.MaxOutstanding && !c.ended && !c.teardown.requested {
		d.seq++
		d.open++
		next := d.queue.pop()
		d.outstanding.push(next)
		c.emit(Deliver{Seq: d.seq, Message: next.message})
	}
}

// complete removes and returns an outstanding delivery, or the zero delivery if seq names none.
// An answer out of order leaves a blank entry, until all earlier deliveries are answered too.
func (d *deliveries) complete(seq uint64) delivery {
	oldest := d.seq + 1 - uint64(d.outstanding.len())
	if seq < oldest || seq > d.seq {
		return delivery{}
	}
	entry := d.outstanding.at(int(seq - oldest))
	if entry.message == nil { // answered already
		return delivery{}
	}

	answered := *entry
	*entry = delivery{}
	d.open--
	for d.outstanding.len() > 0 && d.outstanding.at(0).message == nil {
		d.outstanding.pop()
	}
	return answered
}

// handleResult applies the handler's result. An accepted update is acknowledged. A refused one is
// forgotten, so that its slave's resend is delivered again.
func (c *Core) handleResult(ev Handled) {
	d := c.deliveries.complete(ev.Seq)
	heldAndAcknowledged := ev.Held && d.ackedEarly
	accepted := ev.Ok || heldAndAcknowledged
	if ev.Held && !accepted {
		if kept := c.hold(d); kept { // without room to keep it, it counts as refused
			return
		}
	}

	if !accepted && !d.uuid.IsZero() {
		delete(c.deliveries.updates, d.uuid)
	}
	switch m := d.message.(type) {
	case *message.Update:
		c.finishUpdate(m.Status, d.task, accepted)
	case *message.OperationUpdate:
		if accepted && !d.uuid.IsZero() {
			c.deliveries.markAcknowledged(d.uuid, c.cfg.Window)
			c.acknowledgeOperation(&m.Status)
		}
	}
}
