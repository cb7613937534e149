package mastercore

import (
	"strings"
	"time"
)

// A leader that hears few of its slaves may be at fault itself, so it waits before it marks them
// unreachable. Its witnesses are the slaves on other machines than its own.
//
// When the first slave returns, the other slaves get 15 s more. In a cluster of fewer than five, a
// slave is not counted if it is the only slave that advertises the leader's host.
//
// Silent ephemeral slaves do not count while most permanent slaves answer, and at least two besides
// the leader's own. Slaves that you have taken down never count.
//
// With over 100 slaves, each slave that registers late in a leader's first 10 minutes restarts the
// leader's wait for the others. No slave is marked unreachable meanwhile. An explicit
// --reregister-timeout is not extended.

// returnGrace is how long the other slaves get when one returns during a hold.
const returnGrace = 15 * time.Second

// queuingFleet is the number of slaves above which they return to a new leader in turn.
const queuingFleet = 100

// witness is how a slave is counted in the hold. The zero value is not counted.
type witness struct {
	counted    bool
	local      bool // it has the leader's host
	mute       bool // it is silent, or its disk hangs
	ephemeral  bool
	recovering bool
}

// A tally counts slaves, and those of them that are mute.
type tally struct{ all, mute int }

func (t tally) plus(o tally) tally { return tally{t.all + o.all, t.mute + o.mute} }

// unreachableHold has the counts of witnesses and the times of the present hold.
type unreachableHold struct {
	// Local slaves have the leader's host, and remote ones do not.
	local, remote census

	active   bool   // most witnesses are mute
	since    moment // when they fell silent
	graceEnd moment // of the last returnGrace or extendRecovery
}

type census struct{ permanent, ephemeral tally }

func (k census) plus(o census) census {
	return census{k.permanent.plus(o.permanent), k.ephemeral.plus(o.ephemeral)}
}

func (h *unreachableHold) add(w witness, n int) {
	if !w.counted {
		return
	}

	k := &h.remote
	if w.local {
		k = &h.local
	}
	t := &k.permanent
	if w.ephemeral {
		t = &k.ephemeral
	}

	t.all += n
	if w.mute {
		t.mute += n
	}
}

func (h *unreachableHold) fleet() census { return h.remote.plus(h.local) }

func (h *unreachableHold) witnesses() census {
	if h.local.permanent.all+h.local.ephemeral.all == 1 { // of several slaves on the leader's host, none is its own
		return h.remote
	}
	return h.fleet()
}

// excusesEphemeral reports whether permanent witnesses show that the leader's network works. Ephemeral
// slaves that fall silent together have then been taken away, as spot machines are.
func (h *unreachableHold) excusesEphemeral() bool {
	permanent := h.witnesses().permanent
	answering := permanent.all - permanent.mute
	return answering >= 2 && answering > permanent.mute
}

// unexcused returns the slaves of a census that count towards the hold and the brake.
func (h *unreachableHold) unexcused(k census) tally {
	if h.excusesEphemeral() {
		k.ephemeral = tally{all: k.ephemeral.all - k.ephemeral.mute}
	}
	return k.permanent.plus(k.ephemeral)
}

func sameHost(a, b string) bool {
	n := strings.LastIndexByte(a, ':')
	return n > 0 && n == strings.LastIndexByte(b, ':') && a[:n] == b[:n]
}

// countWitness follows every change of a slave's state, silence or maintenance.
func (c *Core) countWitness(s *slave, silent bool) {
	h, was := &c.hold, s.witness
	s.witness = witness{}
	if s.state == slaveRecovering || s.state == slaveRegistered {
		s.witness = witness{local: sameHost(s.info.Address, c.cfg.MasterID), mute: silent || s.diskHung(), recovering: s.state == slaveRecovering,
			counted: !silent || !s.takenDown(), ephemeral: s.info.Ephemeral}
	}
	// Registering in time after an election is no return: it must not delay a dead slave's verdict.
	returned := was.mute && !s.witness.mute && s.state == slaveRegistered && (!was.recovering || len(c.brake.held) > 0)
	if returned && (c.braking() && c.brakedFor() < c.cfg.BrakeHold || c.doubtsItself()) {
		h.graceEnd = max(h.graceEnd, c.in(returnGrace))
	}
	if was.recovering && s.state == slaveRegistered {
		c.extendRecovery()
	}
	h.add(was, -1)
	h.add(s.witness, 1)

	witnesses := h.unexcused(h.witnesses())
	active := witnesses.mute >= 2 && 2*witnesses.mute > witnesses.all
	if active && !h.active && (h.since == 0 || c.tick >= h.graceEnd && len(c.brake.held) == 0) {
		h.since = c.tick - moment(multiplyDuration(c.pingInterval(), max(int(s.misses)-1, 0)))
	}
	h.active = active
}

// extendRecovery restarts a new leader's default wait when a slave of a large fleet registers late.
// The others may be queued behind it, for as long as the leader is overloaded.
func (c *Core) extendRecovery() {
	interval, wait := c.cfg.Timeouts(c.counts.atStart)
	othersMayQueue := c.counts.atStart > queuingFleet && c.counts.recovering > 0
	isLate := c.tick > moment(interval/2)
	mayExtend := c.cfg.ReregisterTimeout == 0 && c.tick < moment(c.cfg.BrakeHold)
	if othersMayQueue && isLate && mayExtend {
		c.hold.graceEnd = max(c.hold.graceEnd, c.in(wait))
	}
}

// mutedFor is how long most witnesses have been mute, while hold.active is set.
func (c *Core) mutedFor() time.Duration { return c.brake.before + time.Duration(c.tick-c.hold.since) }

// doubtsItself reports whether most witnesses are mute, and have not been so for too long.
func (c *Core) doubtsItself() bool {
	lasted := c.mutedFor()
	if !c.hold.active || c.cfg.SmallHold < 0 || lasted >= c.cfg.BrakeHold {
		return false
	}
	if c.hold.unexcused(c.hold.fleet()).all < c.cfg.BrakeMinimum && lasted < c.cfg.SmallHold {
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
