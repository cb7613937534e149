package mastercore

import (
	"cmp"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer/allocator"
)

// Each slave has one clock, which runs while the slave is silent or not connected. It advances by
// one ping interval per timer, however late the timer is, so a master that was stalled itself does
// not count the stall against its slaves.

// The default timeouts hold up to smallFleet slaves, and grow evenly to five times as long at
// largeFleet.
const smallFleet, largeFleet = 1000, 10_000

// silentMisses is the number of unanswered pings from which a slave is silent.
const silentMisses = 2

// scaleForFleet stretches a default timeout for the size of the fleet.
func scaleForFleet(d time.Duration, slaves int) time.Duration {
	above := min(max(slaves, smallFleet), largeFleet) - smallFleet
	return d + 4*d*time.Duration(above)/(largeFleet-smallFleet)
}

// Timeouts returns the ping interval and a new leader's wait for slaves in a fleet of this size.
func (c *Config) Timeouts(slaves int) (pingInterval, reregister time.Duration) {
	usual := scaleForFleet(DefaultPingInterval, slaves)
	pingInterval = cmp.Or(c.PingInterval, usual)
	// Fast pings do not help a slave to find a new leader sooner.
	limit := max(multiplyDuration(pingInterval, cmp.Or(c.PingMisses, DefaultPingMisses)), usual*DefaultPingMisses)
	return pingInterval, cmp.Or(c.ReregisterTimeout, limit)
}

// multiplyDuration multiplies without overflow.
func multiplyDuration(d time.Duration, n int) time.Duration {
	if n > 0 && d > maxWait/time.Duration(n) {
		return maxWait
	}
	return d * time.Duration(n)
}

func (c *Core) pingInterval() time.Duration {
	return cmp.Or(c.cfg.PingInterval, scaleForFleet(DefaultPingInterval, c.counts.admitted))
}

// pingLimit returns how long a slave waits for a silent master; the master sends it with each ping.
// It spans two pings at least, or a slave would give up on a healthy master.
func (c *Core) pingLimit() time.Duration {
	return multiplyDuration(c.pingInterval(), max(c.cfg.PingMisses, 2))
}

// silenceLeft is how much longer a slave that has missed s.misses pings may stay silent. The last
// of those pings is still in flight, so its interval has not passed.
func (c *Core) silenceLeft(s *slave) time.Duration {
	return multiplyDuration(c.pingInterval(), max(c.cfg.PingMisses-max(int(s.misses)-1, 0), 0))
}

func (c *Core) ping(s *slave) { c.send(s.conn, &message.Ping{Connected: true, Limit: c.pingLimit()}) }

// offerable reports whether a slave's resources may be offered.
func (s *slave) offerable() bool {
	keepsUp := !s.silent && !s.backlogged()
	return s.acceptsMessages() && keepsUp && !s.withheld() && s.takesWork()
}

// resetPingClock resets the clock of a connected slave.
func (c *Core) resetPingClock(s *slave) {
	s.misses = 0
	s.endProbe()
	if s.silent {
		c.updateSilent(s)
		c.note(Note{Event: "slave answers again", Slave: s.info.ID})
		c.updateOfferable(s)
	}
}

func (c *Core) updateOfferable(s *slave) {
	if !s.offerable() {
		c.rescindSlave(s)
	}
	if s.allocated {
		c.apply(allocator.SlaveActive{Slave: s.info.ID, Active: s.offerable()})
	}
}

// waitFor gives a slave that is not connected the time d to register.
func (c *Core) waitFor(n uint32, s *slave, d time.Duration) {
	step := min(d, c.pingInterval())
	s.wait = d - step
	c.setSlaveTimer(n, s, c.in(step))
}

// handleSlaveTimer pings a connected slave, or marks a slave unreachable when its time is over.
func (c *Core) handleSlaveTimer(n uint32, s *slave) {
	s.due = 0
	c.checkQuotaHold()
	switch {
	case s.state != slaveRegistered && s.state != slaveRecovering:
	case s.connected() && int(s.misses) < c.cfg.PingMisses:
		s.misses++
		if was := s.silent; c.updateSilent(s) && !was {
			c.note(Note{Event: "slave missed a ping", Slave: s.info.ID})
			c.updateOfferable(s)
		}
		c.ping(s)
		c.setSlaveTimer(n, s, c.in(c.pingInterval()))
	case !s.connected() && s.wait > 0:
		c.waitFor(n, s, s.wait)
	default:
		c.markUnreachable(n, s)
	}
}

// handleSlaveRestart handles a slave's notice of a clean stop. The longer wait is recorded at once,
// because the master of the same node is about to stop, too.
func (c *Core) handleSlaveRestart(n uint32, s *slave) {
	c.note(Note{Event: "slave restarts", Slave: s.info.ID})
	s.restarting = true
	c.emit(Close{Conn: s.conn})
	c.handleSlaveDisconnect(n, s)
	c.waitFor(n, s, max(c.timeLeft(s), c.cfg.RestartTimeout))
	c.recordAbsences()
}

// timeLeft is how long it takes until a silent slave is marked unreachable, ignoring the rate limit
// in unreachable.go.
func (c *Core) timeLeft(s *slave) time.Duration {
	switch {
	case s.due == 0:
		return 0
	case s.connected():
		return c.silenceLeft(s)
	}
	return s.wait + time.Duration(max(s.due-c.tick, 0))
}

// handleSlaveDisconnect handles the end of a registered slave's connection. It rescinds the offers
// and starts the reconnect timeout. The tasks stay.
func (c *Core) handleSlaveDisconnect(n uint32, s *slave) {
	s.conn, s.renewal = 0, 0
	c.markBudgetsStale(n)
	if s.state != slaveRegistered {
		return
	}
	c.note(Note{Event: "slave disconnected", Slave: s.info.ID})
	c.updateSilent(s)
	c.reportUnreadyOn(s)
	c.rescindSlave(s)
	if s.allocated {
		c.apply(allocator.SlaveActive{Slave: s.info.ID, Active: false})
	}
	c.waitFor(n, s, cmp.Or(c.cfg.ReconnectTimeout, c.silenceLeft(s)))
}

// awaitSlave starts the re-registration timeout of an admitted slave that is not connected.
func (c *Core) awaitSlave(n uint32, s *slave) {
	c.setState(s, slaveRecovering)
	_, wait := c.cfg.Timeouts(c.counts.admitted)
	c.waitFor(n, s, wait)
}
