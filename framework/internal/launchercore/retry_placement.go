package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// A retry waits preferFirst for another slave, and ten times as long after each further
	// failure on the same one, up to preferMax. The limit matters when the others stay full.
	preferFirst = 2 * time.Second
	preferMax   = 5 * time.Minute
	// maxFailedSlaves bounds the slaves that one task remembers.
	maxFailedSlaves = 16
	// An attempt counts as a success when it has run for successAfter, and twice as long as those
	// that failed. Services never finish.
	successAfter = 10 * time.Second
	// A history waits for the next task of its lineage for inheritWithin. At most maxSavedHistories
	// are kept.
	inheritWithin     = time.Hour
	maxSavedHistories = 10_000
)

// A history is where the earlier attempts of a unit have failed. Most units have none.
type history struct {
	failedSlaves []slaveFailures // the worst first
	longest      time.Duration   // the longest running time of a failed attempt
	last         time.Time       // the time of the last failure
	refusals     int             // repeated refusals by slaves that lack the function

	excluded    []offer.SlaveID // slaves that the next attempt avoids; nil once it has waited long enough
	preferFor   time.Duration   // how long it waits for another slave
	preferUntil time.Time       // set when it begins to wait
	successAt   time.Time       // when the running attempt counts as a success
	extended    bool            // preferUntil is that of a last retry
	blamed      *slaveRecord    // counts this unit in its lastRetries; may be nil

	lineage string // while it waits in Core.lineages
}

// A slaveFailures counts the failures of one unit on one slave.
type slaveFailures struct {
	slave  offer.SlaveID
	count  int
	record *slaveRecord // nil if the slave only lacked the function
}

// pinned reports whether a task has no other slave to wait for.
func (u *unit) pinned() bool { return !u.group && u.first.task.Slave != "" }

// excludedSlaves returns the slaves that the unit's next attempt should avoid.
func (u *unit) excludedSlaves() []offer.SlaveID {
	if u.history == nil || u.pinned() {
		return nil
	}
	return u.history.excluded
}

// recordFailure notes that an attempt has failed on its slave. It reports whether the unit
// remembers no earlier failure there.
func (c *Core) recordFailure(m *member, record *slaveRecord) (firstThere bool) {
	u := m.unit
	if u.history == nil || c.now.Sub(u.history.last) > forgetFailures { // rare crashes do not add up
		u.history = &history{}
	}
	h, entry := u.history, slaveFailures{slave: m.at.Slave, count: 1, record: record}
	if i := slices.IndexFunc(h.failedSlaves, func(s slaveFailures) bool { return s.slave == entry.slave }); i >= 0 {
		entry.count += h.failedSlaves[i].count
		h.failedSlaves = slices.Delete(h.failedSlaves, i, i+1)
	} else if firstThere = len(h.failedSlaves) < maxFailedSlaves; !firstThere {
		h.failedSlaves = h.failedSlaves[:maxFailedSlaves-1]
	}
	at := 0
	for at < len(h.failedSlaves) && h.failedSlaves[at].count > entry.count {
		at++
	}
	h.failedSlaves = slices.Insert(h.failedSlaves, at, entry)
	h.last, h.preferFor = c.now, preferFirst
	for n := 1; n < entry.count && h.preferFor < preferMax; n++ {
		h.preferFor = min(10*h.preferFor, preferMax)
	}
	if !m.at.Launched.IsZero() {
		h.longest = max(h.longest, min(c.now.Sub(m.at.Launched), maxTime))
	}
	h.excluded, h.preferUntil, h.extended = nil, time.Time{}, false
	for _, s := range h.failedSlaves {
		h.excluded = append(h.excluded, s.slave)
	}
	return firstThere
}

// preferOthers has a unit's next attempt avoid some slaves for a while, without blaming them.
func (c *Core) preferOthers(u *unit, slaves []offer.SlaveID) {
	if len(slaves) > 0 {
		u.history = &history{last: c.now, excluded: slaves, preferFor: preferFirst}
	}
}

// beginPreference starts the time for which a unit that joins the queue waits for another slave.
func (c *Core) beginPreference(u *unit) {
	if h := u.history; h != nil && h.excluded != nil {
		if h.preferUntil.IsZero() {
			h.preferUntil, h.extended = c.now.Add(h.preferFor), false
		}
		c.setTimer(u)
	}
}

// historyDue is when handleHistoryTimer has something to do; zero means never.
func (u *unit) historyDue() time.Time {
	switch h := u.history; {
	case h != nil && u.phase == waiting && h.excluded != nil:
		return h.preferUntil
	case h != nil && u.phase == placed:
		return h.successAt
	}
	return time.Time{}
}

// handleHistoryTimer counts a long-running attempt as a success, or ends a waiting unit's
// preference for other slaves, except against slaves that are known to be bad.
func (c *Core) handleHistoryTimer(u *unit) {
	if at := u.historyDue(); at.IsZero() || at.After(c.now) {
		return
	}
	if u.phase == placed {
		u.history.successAt = time.Time{}
		if !slices.ContainsFunc(u.members, func(m *member) bool { return m.state != offer.Running }) {
			c.recordSuccess(u)
		}
		return
	}
	if u.onLastRetry() && !u.history.extended && len(u.history.failedSlaves) > 0 { // preferOthers blames none
		c.extendPreference(u)
		return
	}
	c.endLastRetryWait(u)
	// Other tasks find out whether a slave that is known to be bad has recovered.
	h, bad := u.history, []offer.SlaveID(nil)
	for _, s := range h.failedSlaves {
		if r := s.record; r != nil && r.backoff > 0 && c.records[s.slave] == r && !r.stale(c.now) {
			bad = append(bad, s.slave)
		}
	}
	h.preferUntil = c.now.Add(avoidFirst)
	if !slices.Equal(bad, h.excluded) {
		c.leaveDemand(u)
		h.excluded = bad
		c.joinDemand(u)
		c.roles[u.role].changed()
	}
}

// scheduleSuccess sets the time at which an attempt that has just started counts as a success.
func (c *Core) scheduleSuccess(u *unit) {
	if h := u.history; h != nil {
		h.successAt, h.preferUntil = c.now.Add(max(successAfter, 2*h.longest)), time.Time{}
	}
}

// saveLineage keeps the history of a task that has ended for the next task of its lineage.
func (c *Core) saveLineage(u *unit) {
	h, lineage := u.history, u.first.task.Lineage
	if h == nil || lineage == "" {
		return
	}
	h.lineage, h.successAt = lineage, time.Time{}
	c.lineages[lineage], c.savedHistories = append(c.lineages[lineage], h), append(c.savedHistories, h)
	for len(c.savedHistories) > maxSavedHistories || c.now.Sub(c.savedHistories[0].last) > inheritWithin {
		oldest := c.savedHistories[0]
		c.savedHistories[0], c.savedHistories = nil, c.savedHistories[1:]
		if list := c.lineages[oldest.lineage]; len(list) > 0 && list[0] == oldest {
			c.takeLineage(oldest.lineage)
		}
		if len(c.savedHistories) == 0 {
			return
		}
	}
}

func (c *Core) takeLineage(lineage string) *history {
	list := c.lineages[lineage]
	if len(list) == 0 {
		return nil
	}
	c.lineages[lineage] = list[1:]
	if len(list) == 1 {
		delete(c.lineages, lineage)
	}
	return list[0]
}

// inheritLineage makes a new task the retry of an earlier one of its lineage.
func (c *Core) inheritLineage(u *unit) {
	lineage := u.first.task.Lineage
	if lineage == "" {
		return
	}
	for h := c.takeLineage(lineage); h != nil; h = c.takeLineage(lineage) {
		if c.now.Sub(h.last) <= inheritWithin {
			own := *h // h stays in c.savedHistories
			u.history = &own
			return
		}
	}
}
