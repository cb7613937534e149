package launchercore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

const (
	// avoidAfter is how many tasks must fail on a slave and then succeed elsewhere, with no success
	// on that slave in between. The slave must also do clearly worse than the others; see blame.go.
	avoidAfter = 2
	// A slave is avoided for avoidFirst. If its next task fails too, the time doubles.
	avoidFirst = 30 * time.Second
	avoidMax   = 10 * time.Minute
	// forgetFailures is how long a slave's record outlasts its last failure or strike, and its avoidance.
	forgetFailures = 10 * time.Minute
	maxRecords     = 16_384
	maxAvoided     = offer.MaxAvoided - maxFailedSlaves
)

// A slaveRecord is the failures on a slave since its last success.
type slaveRecord struct {
	core.Avoided
	last    time.Time     // of the last failure or strike
	example string        // the last failure
	strikes int           // tasks that then succeeded elsewhere
	backoff time.Duration // of the last avoidance; zero: it was never avoided

	evidence evidence

	lastRetries int // units whose last retry waits for another slave
}

func (r *slaveRecord) stale(now time.Time) bool {
	return now.Sub(r.last) > forgetFailures && now.Sub(r.Until) > forgetFailures
}

// forgetIdleSlaves drops, once an hour, the stale evidence about slaves. Most of them have left.
func (c *Core) forgetIdleSlaves() {
	if c.now.Before(c.recordsDue) {
		return
	}
	c.recordsDue = c.now.Add(time.Hour)
	c.forgetFailingSlaves()
	maps.DeleteFunc(c.records, func(_ offer.SlaveID, r *slaveRecord) bool { return r.stale(c.now) && r.lastRetries == 0 })
	maps.DeleteFunc(c.outcomes.lastSuccess, func(_ offer.SlaveID, at time.Time) bool { return c.now.Sub(at) > forgetFailures })
}

// Avoided returns the slaves that are avoided now, the worst first.
func (c *Core) Avoided() []core.Avoided {
	var out []core.Avoided
	for _, r := range c.avoided {
		out = append(out, r.Avoided)
	}
	return out
}

// recordSlaveFailure records a failure that may be the slave's fault. A slave that fails again
// after its avoidance has ended is avoided for longer.
func (c *Core) recordSlaveFailure(m *member) {
	id := m.at.Slave
	if id == "" || isResident(m.task) {
		return
	}
	r := c.records[id]
	if r == nil || r.stale(c.now) {
		if len(c.records) >= maxRecords {
			maps.DeleteFunc(c.records, func(_ offer.SlaveID, r *slaveRecord) bool { return !r.Until.After(c.now) })
		}
		r = &slaveRecord{Avoided: core.Avoided{Slave: id, Hostname: m.at.Hostname, Since: c.now}, evidence: c.outcomes.begin(id, c.now)}
		c.records[id] = r
	}
	r.evidence.own.failures++
	r.last, r.example = c.now, fmt.Sprintf("%s (%s)", fielderr.Quote(string(m.at.Task)), describeStatus(m.status))
	if r.backoff > 0 && !m.at.Launched.Before(r.Until) { // it was given another chance
		c.startAvoiding(r)
	}
	c.recordFailure(m, r)
}

// recordSuccess clears the failure records of the slaves that ran a unit's attempt, and adds a
// strike to each slave on which the unit failed before.
func (c *Core) recordSuccess(u *unit) {
	for _, m := range u.members {
		c.clearFailingSlave(u.role, &m.at)
		r := c.records[m.at.Slave]
		c.outcomes.countSuccess(m.at.Slave, r, c.now)
		// An attempt from before the failures says nothing about the slave's present state.
		if r != nil && !m.at.Launched.Before(r.Since) {
			delete(c.records, r.Slave)
			c.clearSuspect(r)
			c.stopAvoiding(func(x *slaveRecord) bool { return x == r })
		}
	}
	if u.history == nil {
		return
	}
	for _, s := range u.history.failedSlaves {
		if r := s.record; r != nil && c.records[s.slave] == r && !r.stale(c.now) {
			r.strikes++
			r.last = c.now // so that the retries that still wait are not released onto the slave
			if r.strikes >= avoidAfter && r.backoff == 0 && c.outcomes.clearlyWorse(&r.evidence) {
				c.startAvoiding(r)
			}
		}
	}
	u.history = nil
}

func (c *Core) startAvoiding(r *slaveRecord) {
	if len(c.avoided) >= maxAvoided || slices.Contains(c.avoided, r) {
		return
	}
	r.backoff = min(max(2*r.backoff, avoidFirst), avoidMax)
	r.Until = c.now.Add(r.backoff)
	r.Why = fmt.Sprintf("%d tasks failed there and then succeeded elsewhere; the last failure was %s", r.strikes, r.example)
	c.avoided = append(c.avoided, r)
	slices.SortStableFunc(c.avoided, func(a, b *slaveRecord) int { return cmp.Compare(b.backoff, a.backoff) })
	c.avoidedChanged()
}

func (c *Core) stopAvoiding(which func(*slaveRecord) bool) {
	n := len(c.avoided)
	c.avoided = slices.DeleteFunc(c.avoided, which)
	if len(c.avoided) < n {
		c.avoidedChanged()
	}
}

// expireAvoidance gives slaves whose time is over another chance.
func (c *Core) expireAvoidance() {
	if !c.avoidUntil.IsZero() && !c.avoidUntil.After(c.now) {
		c.stopAvoiding(func(r *slaveRecord) bool { return !r.Until.After(c.now) })
	}
}

func (c *Core) avoidedChanged() {
	c.avoidUntil, c.avoidedIDs = time.Time{}, nil
	for _, r := range c.avoided {
		c.avoidedIDs = append(c.avoidedIDs, r.Slave)
		if c.avoidUntil.IsZero() || r.Until.Before(c.avoidUntil) {
			c.avoidUntil = r.Until
		}
	}
	c.eachDeclared(c.demands.touch)
	for _, r := range c.order {
		r.changed()
	}
	c.reportSlaves()
}

// avoidList returns the slaves that a unit should not go to, in the order of offer.Unit.Avoid.
func (c *Core) avoidList(u *unit) []offer.SlaveID {
	if u.pinned() {
		return nil
	}
	own := u.excludedSlaves()
	if len(own) == 0 {
		return c.avoidedIDs
	}
	var list []offer.SlaveID
	for _, s := range u.history.failedSlaves {
		if s.record == nil { // it lacks the function, so even an avoided slave is better
			list = append(list, s.slave)
		}
	}
	for _, id := range slices.Concat(c.avoidedIDs, own) {
		if !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}

// worthWaiting reports whether a unit should pass up plain offers that are all of slaves to avoid.
// Without the master's plan, the only sign of another slave is that tasks run there.
func (c *Core) worthWaiting(m *member) bool {
	u := m.unit
	if d := u.demand; d != nil && d.declared && !d.plain {
		return true
	}
	own, others := u.excludedSlaves(), len(c.slaves)
	for _, id := range own {
		if c.slaves[id] > 0 {
			others--
		}
	}
	return len(own) > 0 && others > 0 && len(m.class.rules) == 0 && !u.group
}
