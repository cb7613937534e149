package slavecore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A launch expires (T15). After the ping limit a master marks a silent slave unreachable, and
// frameworks run its tasks elsewhere. So a slave that was cut off or paused for that long drops
// the launches that it has not started, and reads no more from the connection, whose buffers may
// hold further ones.

// recoveredLaunchLife is the age beyond which a journaled launch is not started after a restart. It
// stands in for the ping limit, which no master has sent by then, and is the masters' shortest
// default.
const recoveredLaunchLife = 15 * time.Second

type expiry struct {
	limit       time.Duration // the master's ping limit; zero until one names it
	explicit    bool          // Config.PingTimeout was set
	lastContact time.Time     // when a master last spoke; zero once the launches have expired
	active      time.Time     // when the connection was made, or last carried a message
	timer       timer
}

func (c *Core) passed(t time.Time, d time.Duration) bool { return c.now.Sub(t) >= d }

// expireLaunches drops the tasks that wait for the disk or for their executor, if no master has
// been heard for the ping limit. It runs before anything that could start one.
func (c *Core) expireLaunches() {
	x := &c.expiry
	if x.lastContact.IsZero() || !c.passed(x.lastContact, c.pingLimit()) {
		return
	}
	x.lastContact = time.Time{}
	c.timers.stop(&x.timer)
	c.held = nil
	c.dropLaunches(offer.ReasonSlaveDisconnected, "the launch expired: the slave heard no master for "+c.pingLimit().String())
}

func (c *Core) dropLaunches(reason offer.Reason, text string) {
	for f := range c.frameworks.all {
		for t := range f.tasks.all {
			if !t.state.Terminal() && (t.phase == phaseLaunching || t.phase == phaseQueued) {
				c.update(t, c.report(t, offer.Dropped, reason, text), nil)
			}
		}
	}
}

// oldLaunchExpired reports whether a launch that a restart interrupted, or that was lost on the way
// to its executor, is too old to be started now.
func (c *Core) oldLaunchExpired(t *task) bool {
	life := recoveredLaunchLife
	if c.expiry.explicit {
		life = c.cfg.PingTimeout
	}
	return !t.at.IsZero() && c.now.Sub(t.at) >= life
}
