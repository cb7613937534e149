package launchercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
)

const (
	// lastRetryWait is how long a task's last retry waits for another slave. The master does not
	// let it wait if no other slave could ever hold it.
	lastRetryWait = 10 * time.Minute
	// suspectAfter is how many last retries must wait because of one slave before it is reported.
	// One failure is more likely the task's own.
	suspectAfter = 2
)

// onLastRetry reports whether the unit's next failure would be final.
func (u *unit) onLastRetry() bool {
	return u.first.task.LastRetry || u.failures > 0 && u.failures == u.retry.Failures
}

// mayPreempt reports whether the unit may displace other tasks now. A brief preference for another
// slave is no reason to, but an urgent task must not be idle for all of lastRetryWait.
func (u *unit) mayPreempt() bool {
	return u.preempt && (len(u.excludedSlaves()) == 0 || u.history.extended)
}

// extendPreference lets a last retry go on waiting when its preference for another slave is over.
func (c *Core) extendPreference(u *unit) {
	h := u.history
	h.preferUntil = h.preferUntil.Add(lastRetryWait - h.preferFor)
	h.extended = true
	if u.preempt {
		c.leaveDemand(u)
		c.joinDemand(u)
	}
	if r := h.failedSlaves[0].record; r != nil && c.records[r.Slave] == r {
		h.blamed = r
		r.lastRetries++
		suspect := r.lastRetries >= suspectAfter && c.outcomes.clearlyWorse(&r.evidence)
		if suspect && len(c.suspects) < maxAvoided && !slices.Contains(c.suspects, r) {
			c.suspects = append(c.suspects, r)
			c.reportSlaves()
		}
	}
}

// endLastRetryWait stops counting a unit against the slave on which it has failed.
func (c *Core) endLastRetryWait(u *unit) {
	if h := u.history; h != nil && h.blamed != nil {
		h.blamed.lastRetries--
		if h.blamed.lastRetries == 0 {
			c.clearSuspect(h.blamed)
		}
		h.blamed = nil
	}
}

func (c *Core) clearSuspect(r *slaveRecord) {
	if i := slices.Index(c.suspects, r); i >= 0 {
		c.suspects = slices.Delete(c.suspects, i, i+1)
		c.reportSlaves()
	}
}

// reportSlaves lists the avoided slaves, and the suspects that are not among them.
func (c *Core) reportSlaves() {
	e := Avoiding{Slaves: c.Avoided()}
	for _, r := range c.suspects {
		if !slices.Contains(c.avoided, r) {
			e.Suspects = append(e.Suspects, core.Avoided{Slave: r.Slave, Hostname: r.Hostname, Since: r.Since,
				Why: fmt.Sprintf("several tasks failed there, none has succeeded there since, and their last retries are waiting; one failure was %s", r.example)})
		}
	}
	c.effect(e)
}
