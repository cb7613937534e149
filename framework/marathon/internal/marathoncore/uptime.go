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

// maxInterruption keeps a lost status from stopping a deployment for ever.
const maxInterruption = 10 * time.Minute

// batchPollInterval is how often an instance that has reached its uptime looks for held-back outcomes.
const batchPollInterval = 50 * time.Millisecond

func (c *Core) minUptime(def *spec.App) time.Duration {
	if n := def.UpgradeStrategy.MinUptimeSeconds; n != nil {
		return seconds(*n)
	}
	return c.cfg.MinUptime
}

// beginUptime starts or resumes the count of a running instance's minimum uptime, on this leader's
// clock. Only an instance that ran under an earlier leader is credited with the time since its slave
// started it.
func (c *Core) beginUptime(i *instance) {
	if i.uptimeReached || i.uptimeTimer != nil && !i.interrupted {
		return
	}
	whole := c.minUptime(i.def())
	if i.uptimeDue.IsZero() {
		i.uptimeDue = c.now.Add(whole)
		if i.adopted && !i.started.IsZero() {
			i.uptimeDue = i.uptimeDue.Add(-max(c.now.Sub(i.started), 0))
		}
	}

	least := time.Duration(0)
	if i.interrupted {
		least, i.interrupted = min(whole, catchUpTime), false
	}
	c.awaitUptime(i, least)
}

// interruptUptime holds the count until the instance's next status.
func (c *Core) interruptUptime(i *instance) {
	if !i.uptimeReached {
		i.interrupted = true
		c.awaitUptime(i, maxInterruption)
	}
}

// interruptUptimes is called when the master is lost. The launcher reconciles its tasks with the next
// one, which answers once it has heard from their slaves.
func (c *Core) interruptUptimes() {
	for _, a := range c.apps.Values() {
		for _, i := range a.instancesWhere(func(i *instance) bool { return i.uptimeTimer != nil }) {
			c.interruptUptime(i)
		}
	}
}

// awaitUptime waits for the rest of the minimum uptime, and at least for the given time.
func (c *Core) awaitUptime(i *instance, least time.Duration) {
	c.stopTimer(i.uptimeTimer)
	left := max(i.uptimeDue.Sub(c.now), least)
	if left <= 0 {
		i.uptimeReached, i.uptimeTimer = true, nil
		return
	}
	i.uptimeTimer = c.setTimer(c.now.Add(left), func() { c.reachUptime(i, c.batch.token) })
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
