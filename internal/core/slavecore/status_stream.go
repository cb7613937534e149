package slavecore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A task's statuses wait in its stream, in order (T3, T4). A status takes this path:
//
//  1. update (status.go) appends it to the stream, and journals it.
//  2. Once it is on disk and first in the stream, sendNext sends it. A burst of large statuses
//     may wait for room first: sendWithinWindow (status_window.go) calls sendHead when there is.
//     An executor's repeated TASK_RUNNING does not wait for the disk: see repeatsRunning.
//  3. Each time the task's retry timer fires, retryUpdate sends it again.
//  4. acknowledged takes it off the stream, and sends the next.

// sendNext sends the head of a task's stream if it may be sent and is not in flight.
func (c *Core) sendNext(t *task) {
	if c.registration.registered && !t.gone && t.stream.ready(c.registration.generation) {
		c.sendWithinWindow(t)
	}
}

// sendHead sends the head of a task's stream, and sets the timer that repeats it.
func (c *Core) sendHead(t *task) {
	st := t.stream.head().value
	m := &st.first // allocated together with the status
	if t.stream.tries > 0 {
		m = new(message.StatusUpdate) // the shell may still be reading the first message
	}
	*m = message.StatusUpdate{Framework: t.fw.id, Status: &st.Status, Latest: t.latest(), Encoded: st.first.Encoded}
	wait := t.stream.markSent(c.registration.generation, c.cfg.RetryMin, c.cfg.RetryMax)
	c.send(m)
	c.timers.arm(&t.retry, c.now.Add(wait))
}

// resendUpdates repeats a reconnected framework's unacknowledged updates at once.
func (c *Core) resendUpdates(id offer.FrameworkID) {
	f := c.frameworks.get(id)
	if f == nil {
		return
	}
	for t := range f.tasks.all {
		if h := t.stream.head(); h != nil && h.sendable() && !t.gone && t.stream.sentIn == c.registration.generation {
			t.stream.wait = 0
			c.sendWithinWindow(t)
		}
	}
}

// retryUpdate resends an unacknowledged update. Streams pause while the slave is not registered.
func (c *Core) retryUpdate(t *task) {
	h := t.stream.head()
	if !c.registration.registered || t.gone || h == nil || !h.sendable() {
		return
	}

	// A status about a launch that was refused before it was journaled is not repeated for ever.
	if t.answerOnly && t.stream.tries >= c.cfg.MaxAnswers {
		c.note("answer given up", t.fw.id, t.info.ID, h.value.Reason, "it was never acknowledged")
		c.forget(t, h.uuid, nil)
		return
	}
	c.sendWithinWindow(t)
}

// acknowledged takes the head off a stream. Anything but the head's uuid is ignored (T4).
func (c *Core) acknowledged(m *message.StatusAck) {
	t := c.task(m.Framework, m.Task)
	if t == nil {
		return
	}
	st, ok := t.stream.ack(m.UUID)
	if !ok {
		c.note("unexpected acknowledgement", m.Framework, m.Task, offer.ReasonUnknownID, m.UUID.String())
		return
	}

	t.last = &st.Status
	c.timers.pause(&t.retry)
	c.leaveWindow(t)
	if st.State.Terminal() {
		c.forget(t, m.UUID, nil)
		return
	}

	c.persistFor(t.fw, &Acked{Framework: t.fw.id, Task: t.info.ID, UUID: m.UUID}, continuation{})
	c.sendNext(t)
	c.reportChecks(t) // a health or check result may have waited for room in the stream
}
