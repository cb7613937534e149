package slavecore

import (
	"cmp"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func (c *Core) pingLimit() time.Duration { return cmp.Or(c.expiry.limit, c.cfg.PingTimeout) }

// pingTimeout is how long the master may be silent before the connection is dropped.
func (c *Core) pingTimeout() time.Duration {
	if c.expiry.explicit {
		return c.cfg.PingTimeout
	}
	return c.pingLimit()
}

// noteMasterContact records a master's message, and reports whether it is recent enough to obey.
func (c *Core) noteMasterContact(m message.Message) bool {
	x := &c.expiry
	switch m := m.(type) {
	case *message.Ping:
		x.limit = cmp.Or(max(m.Limit, 0), x.limit)
	case *message.SlaveRegistered:
		x.limit = max(m.PingLimit, 0)
	default:
		if x.lastContact == c.now { // the messages of a batch share their time
			return true
		}
	}
	c.expireLaunches()
	if c.passed(x.active, c.pingLimit()) {
		c.note("connection expired", "", "", offer.ReasonMasterDisconnected, "nothing was read for "+c.pingLimit().String())
		c.reconnect(offer.ReasonNone, "")
		return false
	}
	x.lastContact, x.active = c.now, c.now
	c.timers.arm(&x.timer, c.now.Add(c.pingLimit()))
	c.timers.arm(&c.registration.ping, c.now.Add(c.pingTimeout()))
	return true
}

func (c *Core) pinged(m *message.Ping) {
	c.pong()
	if !m.Connected && c.registration.registered {
		c.note("disowned", "", "", offer.ReasonSlaveDisconnected, "the master does not count the slave as registered")
		c.registration.attempts = 0
		c.register()
	}
}

func (c *Core) pingMissed() {
	if !c.registration.linked {
		return
	}
	c.note("master silent", "", "", offer.ReasonMasterDisconnected, c.pingTimeout().String())
	c.reconnect(offer.ReasonNone, "")
}
