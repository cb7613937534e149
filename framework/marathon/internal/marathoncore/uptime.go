package marathoncore

import (
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// An instance has been up for as long as Marathon has heard of no end. So the minimum uptime is not
// reached while something is known to hold the news back.

const defaultMinUptime = 2 * time.Second

// catchUpTime is how long the end of an instance may take to arrive after a slave or a master is back.
const catchUpTime = 2 * time.Second

// batchPollInterval is how often an instance that has reached its uptime looks for held-back outcomes.
const batchPollInterval = 50 * time.Millisecond

func (c *Core) minUptime(def *spec.App) time.Duration {
	if n := def.UpgradeStrategy.MinUptimeSeconds; n != nil {
		return seconds(*n)
	}
	return c.cfg.MinUptime
}

// beginUptime starts to count a running instance's minimum uptime, on this leader's clock. Only an
// instance that ran under an earlier leader, or was interrupted, is credited with the time since its
// slave started it.
func (c *Core) beginUptime(i *instance) {
	if i.uptimeReached || i.uptimeTimer != nil {
		return
	}
	whole := c.minUptime(i.def())
	left := whole
	if (i.adopted || i.interrupted) && !i.started.IsZero() {
		left -= max(c.now.Sub(i.started), 0)
	}
	if i.interrupted {
		left = max(left, min(whole, catchUpTime))
	}

	if left <= 0 {
		i.uptimeReached = true
		return
	}
	c.awaitUptime(i, left)
}

// interruptUptime stops the count until the instance's slave is back.
func (c *Core) interruptUptime(i *instance) {
	c.stopTimer(i.uptimeTimer)
	i.uptimeTimer, i.interrupted = nil, true
}

// awaitUptime waits for the rest of the minimum uptime, and then for the news that an outage of the
// masters has held back.
func (c *Core) awaitUptime(i *instance, wait time.Duration) {
	i.uptimeTimer = c.setTimer(c.now.Add(wait), func() {
		switch connected := c.now.Sub(c.connectedAt); {
		case c.disconnected:
			c.awaitUptime(i, catchUpTime)
		case connected < catchUpTime:
			c.awaitUptime(i, catchUpTime-connected)
		default:
			c.reachUptime(i, c.batch.token)
		}
	})
}

// reachUptime completes the minimum uptime. The launcher holds outcomes back while a batch is being
// stored, and the instance's end may be among them. So it waits for that batch, but for no later one.
func (c *Core) reachUptime(i *instance, awaitedBatch uint64) {
	if awaitedBatch == 0 {
		i.uptimeReached, i.uptimeTimer = true, nil
		c.reclassify(i)
		return
	}

	if awaitedBatch != c.batch.token {
		awaitedBatch = 0 // one more interval lets the next batch arrive
	}
	i.uptimeTimer = c.setTimer(c.now.Add(batchPollInterval), func() { c.reachUptime(i, awaitedBatch) })
}
