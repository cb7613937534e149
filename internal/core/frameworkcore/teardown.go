package frameworkcore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// teardownState is a requested teardown. Sending it is not enough: the connection may break, the
// leader may be deposed, or another change of the framework may be in flight. It is repeated until
// a master reports the framework as completed, and the handler gets no messages meanwhile.
type teardownState struct {
	requested bool
	deadline  time.Time     // when the session gives up
	retryAt   time.Time     // when it is repeated on this connection; zero means never
	backoff   time.Duration // the backoff of that repeat
}

// tearDown ends the framework. It returns at once if no master has heard of the framework or
// another instance leads, and otherwise waits for a master's confirmation.
func (c *Core) tearDown() {
	if c.framework.ID == "" && (!c.subscribeSent || c.standingBy) {
		c.end(nil)
		return
	}
	c.teardown = teardownState{requested: true, deadline: c.now.Add(c.cfg.TeardownTimeout)}
	c.reconcile.at, c.redeliveries = zeroTime, redeliveries{}
	if c.subscribed {
		c.beginTeardown()
	}
}

// beginTeardown sends the teardown for the first time on a connection.
func (c *Core) beginTeardown() {
	c.teardown.backoff = c.cfg.SubscribeBackoff
	c.sendTeardown()
}

func (c *Core) sendTeardown() {
	e := &c.teardown
	c.send(&message.Teardown{})
	e.retryAt = c.now.Add(c.jitter(2 * e.backoff))
	e.backoff = min(2*e.backoff, c.cfg.SubscribeBackoffMax)
}

func (c *Core) expireTeardown() {
	switch e := &c.teardown; {
	case c.ended:
	case due(e.deadline, c.now):
		c.end(offer.Refuse(offer.ReasonMasterDisconnected, "framework: teardown: no master has confirmed it within "+c.cfg.TeardownTimeout.String()))
	case due(e.retryAt, c.now):
		c.sendTeardown()
	}
}

// confirmsTeardown reports whether a master's final error confirms the requested teardown.
func (c *Core) confirmsTeardown(m *message.Error) bool {
	return c.teardown.requested && m.Final && m.Reason == offer.ReasonFrameworkCompleted
}
