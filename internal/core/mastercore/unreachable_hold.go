package mastercore

import (
	"strings"
	"time"
)

// A leader that hears few of its slaves may be at fault itself, so it waits before it marks them
// unreachable. Its witnesses are the slaves on other machines than its own.

// returnGrace is how long the other slaves get when one returns during a hold.
const returnGrace = 15 * time.Second

// witness is how a slave is counted in the hold.
type witness struct {
	local      bool // it has the leader's host
	mute       bool // it is silent, or its disk hangs
	recovering bool
}

// hold has the counts of witnesses and the times of the present hold.
type hold struct {
	mute, local, localMute int

	active   bool   // most witnesses are mute
	since    moment // when they fell silent
	graceEnd moment // of the last returnGrace
}

func (h *hold) add(w witness, n int) {
	if w.mute {
		h.mute += n
	}
	if w.local {
		h.local += n
	}
	if w.local && w.mute {
		h.localMute += n
	}
}

func sameHost(a, b string) bool {
	n := strings.LastIndexByte(a, ':')
	return n > 0 && n == strings.LastIndexByte(b, ':') && a[:n] == b[:n]
}

// countWitness follows every change of a slave's state or silence, before s.silent is updated.
func (c *Core) countWitness(s *slave, silent bool) {
	h, was := &c.hold, s.witness
	s.witness = witness{}
	if s.state == slaveRecovering || s.state == slaveRegistered {
		s.witness = witness{local: sameHost(s.info.Address, c.cfg.MasterID), mute: silent || s.diskHung(), recovering: s.state == slaveRecovering}
	}
	// Registering in time after an election is no return: it must not delay a dead slave's verdict.
	returned := was.mute && !s.witness.mute && s.state == slaveRegistered && (!was.recovering || len(c.brake.held) > 0)
	if returned && (c.braking() && c.brakedFor() < c.cfg.BrakeHold || c.doubtsItself()) {
		h.graceEnd = c.in(returnGrace)
	}
	h.add(was, -1)
	h.add(s.witness, 1)

	witnesses, mute := c.counts.admitted, h.mute
	if h.local == 1 { // of several slaves on the leader's host, none is its own
		witnesses, mute = witnesses-1, mute-h.localMute
	}
	active := mute >= 2 && 2*mute > witnesses
	if active && !h.active && (h.since == 0 || c.tick >= h.graceEnd && len(c.brake.held) == 0) {
		h.since = c.tick - moment(multiplyDuration(c.pingInterval(), max(int(s.misses)-1, 0)))
	}
	h.active = active
}

// mutedFor is how long most witnesses have been mute, while hold.active is set.
func (c *Core) mutedFor() time.Duration { return c.brake.before + time.Duration(c.tick-c.hold.since) }

// doubtsItself reports whether most witnesses are mute, and have not been so for too long.
func (c *Core) doubtsItself() bool {
	lasted := c.mutedFor()
	if !c.hold.active || c.cfg.SmallHold < 0 || lasted >= c.cfg.BrakeHold {
		return false
	}
	if c.counts.admitted < c.cfg.BrakeMinimum && lasted < c.cfg.SmallHold {
		return true
	}
	for _, s := range c.slaves.all() {
		if s.offerable() && !s.unfit() {
			return false
		}
	}
	return true // there is nowhere to move work
}

// holdsVerdicts reports whether the work of a slave that has timed out keeps its place for now.
func (c *Core) holdsVerdicts() bool {
	return c.braking() || c.tick < c.hold.graceEnd || c.doubtsItself()
}

// holdsJobs is holdsVerdicts for a slave whose disk hangs. The brake never releases such a slave,
// because it answers pings, so the wait needs its own limit.
func (c *Core) holdsJobs() bool {
	return c.holdsVerdicts() && (c.tick < c.hold.graceEnd || c.hold.active && c.mutedFor() < c.cfg.BrakeHold)
}
