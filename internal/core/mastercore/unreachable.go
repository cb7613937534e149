package mastercore

import (
	"cmp"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// brake rate-limits marking slaves unreachable, so that a leader that has lost its own network does
// not mark the whole fleet.
type brake struct {
	held   []uint32 // slaves that have timed out, oldest first
	since  moment   // when the first of them was held back
	set    bool     // a timer is set
	marked int      // slaves that were marked since; they count as silent ones

	before time.Duration // how long earlier leaders have held slaves back
	next   moment        // when the next twentieth of the fleet may be marked
}

// brakedFor is how long slaves have been held back, by this leader and those before it.
func (c *Core) brakedFor() time.Duration {
	if c.brake.since == 0 {
		return c.brake.before
	}
	return c.brake.before + time.Duration(c.tick-c.brake.since)
}

// braking reports whether so many slaves are silent that the fault is probably the master's own.
func (c *Core) braking() bool {
	slaves := c.hold.unexcused(c.hold.fleet())
	fleet, silent := slaves.all+c.brake.marked, slaves.mute+c.brake.marked
	return fleet >= c.cfg.BrakeMinimum && silent*100 > fleet*c.cfg.BrakePercent
}

// markUnreachable proposes to mark a slave unreachable, unless the brake holds it back. Frameworks
// are notified only after the commit (L2).
func (c *Core) markUnreachable(n uint32, s *slave) {
	if s.busy {
		c.setSlaveTimer(n, s, c.in(c.cfg.RetryDelay))
		return
	}
	if c.holdsVerdicts() {
		c.brake.held = append(c.brake.held, n)
		if c.brake.since == 0 {
			c.brake.since = c.tick
			c.note(Note{Event: "brake on", Text: utoa(uint64(c.counts.silent)) + " of " + utoa(uint64(c.counts.admitted)) + " slaves are silent"})
		}
		if !c.brake.set {
			c.brake.set = true
			c.timers.set(timerBrake, 0, c.in(c.pingInterval()))
		}
		return
	}
	s.busy = true
	c.propose(&unreachable{n}, c.markUnreachableOp(s))
}

// releaseBrake re-examines the slaves that were held back. Those that answer return to normal
// pings. The others are marked once few enough slaves are silent, or a twentieth of the fleet at a
// time after BrakeHold.
func (c *Core) releaseBrake() {
	c.brake.set = false
	held := c.brake.held
	c.brake.held = nil
	allowed := len(held)
	if c.holdsVerdicts() {
		allowed = 0
		if c.braking() && c.brakedFor() >= c.cfg.BrakeHold && c.tick >= c.brake.next {
			c.brake.next = c.in(cmp.Or(c.cfg.PingInterval, MesosPingInterval))
			allowed = (c.counts.admitted+c.brake.marked)/20 + 1
		}
	}
	for _, n := range held {
		s := c.slaves.mut(n)
		switch {
		case s.state != slaveRegistered && s.state != slaveRecovering:
		case s.due != 0:
			// It came back and is on its own timer again.
		case s.connected() && int(s.misses) < c.cfg.PingMisses:
			c.setSlaveTimer(n, s, c.in(c.pingInterval()))
		case allowed > 0 && !s.busy:
			allowed--
			s.busy = true
			c.propose(&unreachable{n}, c.markUnreachableOp(s))
		default:
			c.brake.held = append(c.brake.held, n)
			if s.connected() {
				c.ping(s) // it may answer yet
			}
		}
	}
	if len(c.brake.held) > 0 {
		c.brake.set = true
		c.timers.set(timerBrake, 0, c.in(c.pingInterval()))
	} else if c.brake.since != 0 {
		c.brake.since, c.brake.marked, c.brake.before = 0, 0, 0
		c.note(Note{Event: "brake off"})
	}
}

// unreachable is the continuation of marking slave n unreachable.
type unreachable struct{ n uint32 }

func (u *unreachable) committed(c *Core, results []registry.Result) {
	s := c.slaves.mut(u.n)
	s.busy = false
	if bad := results[0].Err; bad != nil {
		c.note(Note{Event: "slave not marked unreachable", Slave: s.info.ID, Reason: bad.Reason, Text: bad.Message})
	} else {
		c.loseSlave(u.n, s)
	}
	c.resumeSlave(u.n) // it may have come back while it was being marked
}

// loseSlave takes an unreachable slave out of use. Its tasks are kept: they may come back.
func (c *Core) loseSlave(n uint32, s *slave) {
	s.since, s.suspendedAt = c.now.UTC().Round(0), c.tick
	s.disposable = s.provesDisposable()
	c.note(Note{Event: "slave unreachable", Slave: s.info.ID})
	excused := s.takenDown() || s.info.Ephemeral && c.hold.excusesEphemeral()
	if c.brake.since != 0 && !excused {
		c.brake.marked++
	}
	c.rescindSlave(s)
	c.forgetAllocation(s)
	c.setState(s, slaveUnreachable)
	c.planner.RecheckCalls()
	c.setSlaveTimer(n, s, 0)
	if s.conn != 0 {
		c.emit(Close{s.conn, offer.Refuse(offer.ReasonSlaveDisconnected, "the slave did not answer and was marked unreachable")})
		s.conn, s.renewal = 0, 0
	}
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.mut(slot)
		if !t.state.Terminal() { // includes a task whose end the framework has not seen yet
			latest := offer.Unreachable
			if t.latest.Terminal() {
				latest = t.latest
			}
			t.setStatus(&offer.Status{State: offer.Unreachable, Source: offer.SourceMaster, Reason: offer.ReasonSlaveRemoved, Time: c.now}, latest)
			c.loseServiceInstance(t)
			c.sendMasterStatus(slot, s)
		}
		slot = t.inSlave.next
	}
	s.executors, s.orphans = nil, nil
	c.announceSlaveLost(s, c.usersOf(s))
}
