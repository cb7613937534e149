package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// slaveChange is an operator's change of one slave that waits for the registry.
type slaveChange struct {
	n    uint32
	to   answerTo
	then slaveEffect
}

// A slaveEffect is what a slaveChange does once it commits. It is data rather than a closure, so
// that a waiting core can be checkpointed.
type slaveEffect interface {
	apply(c *Core, n uint32, s *slave)
}

// changeSlave writes an operator's change of a slave to the registry and carries it out when it is there.
func (c *Core) changeSlave(n uint32, s *slave, to answerTo, op registry.Op, then slaveEffect) {
	s.busy = true
	c.propose(&slaveChange{n, to, then}, op)
}

func (ch *slaveChange) committed(c *Core, results []registry.Result) {
	s := c.slaves.mut(ch.n)
	s.busy = false
	if bad := results[0].Err; bad != nil {
		c.answer(ch.to, bad)
	} else {
		ch.then.apply(c, ch.n, s)
		c.answer(ch.to, nil)
	}
	c.resumeSlave(ch.n)
	if ch.to != (answerTo{}) { // the last task may have ended meanwhile; the master's own refused write is not retried at once
		c.checkDrained(ch.n, c.slaves.mut(ch.n))
	}
}

// resumeSlave handles what arrived while a write about the slave was in flight. An operator's call
// goes first, because repeated registrations could starve it.
func (c *Core) resumeSlave(n uint32) {
	s := c.slaves.mut(n)
	if s.extra != nil && s.extra.call != nil && !s.busy {
		call := s.extra.call
		s.extra.call = nil
		c.operateSlave(&call.Operate, call.to)
	}
	if s.extra != nil && s.extra.waiting != nil && !s.busy {
		d := s.extra.waiting
		s.extra.waiting = nil
		c.reregister(d)
	}
}

// deferredOnly returns the part of x that resumeSlave still needs after the slave is removed.
func (x *slaveExtra) deferredOnly() *slaveExtra {
	if x == nil || x.waiting == nil && x.call == nil {
		return nil
	}
	return &slaveExtra{waiting: x.waiting, call: x.call}
}

// setInactive takes a slave out of the offers, or puts it back.
func (c *Core) setInactive(s *slave, inactive bool) {
	s.inactive = inactive
	c.countWitness(s, s.silent)
	c.slaveList.touch(s)
	c.updateOfferable(s)
}

func (c *Core) drainSlave(n uint32, s *slave, to answerTo, drain offer.Drain) {
	c.changeSlave(n, s, to, &registry.DrainSlave{ID: s.info.ID, Drain: drain}, &drainEffect{drain})
}

type drainEffect struct{ drain offer.Drain }

func (d *drainEffect) apply(c *Core, n uint32, s *slave) {
	if s.drain == nil {
		s.ensureExtra().drainBegan = c.tick
	}
	s.drain, s.drained, s.suspendedAt = &d.drain, false, c.tick
	c.setInactive(s, true)
	c.note(Note{Event: "slave draining", Slave: s.info.ID})
	if s.extra != nil {
		s.extra.drainBy = 0
	}
	if s.connected() {
		c.beginDrain(n, s)
	}
	c.checkDrained(n, s)
}

func (c *Core) activateSlave(n uint32, s *slave, to answerTo, active bool) {
	c.changeSlave(n, s, to, &registry.ActivateSlave{ID: s.info.ID, Active: active}, &activateEffect{active})
}

type activateEffect struct{ active bool }

func (a *activateEffect) apply(c *Core, _ uint32, s *slave) {
	c.setInactive(s, !a.active)
	if a.active && s.drain != nil {
		s.drain, s.drained = nil, false
		c.countWitness(s, s.silent)
		c.cancelDrainNotices(s)
		downOnHold := s.down() && c.restored.active()
		if s.connected() && !downOnHold {
			c.send(s.conn, &message.Drain{Config: s.wantedDrain()})
		}
	}
}

func (c *Core) markGone(n uint32, s *slave, to answerTo) {
	c.changeSlave(n, s, to, &registry.MarkGone{ID: s.info.ID, At: c.now}, &goneEffect{})
}

type goneEffect struct{}

func (*goneEffect) apply(c *Core, n uint32, s *slave) { c.slaveIsGone(n, s) }

// slaveIsGone removes a slave that an operator or a completed drain marked gone, and ends its
// tasks.
func (c *Core) slaveIsGone(n uint32, s *slave) {
	c.note(Note{Event: "slave gone", Slave: s.info.ID})
	c.rescindDrainOffers(s)
	c.removeSlave(n, s, offer.GoneByOperator, offer.ReasonSlaveRemovedByOperator)
	if s.conn != 0 {
		text := "slave " + string(s.info.ID) + " was marked gone"
		c.refuseSlave(s.conn, offer.ReasonSlaveGone, text, true)
		c.emit(Close{s.conn, offer.Refuse(offer.ReasonSlaveGone, text)})
	}
	*s = slave{state: slaveGone, since: c.now.UTC().Round(0), info: offer.Slave{ID: s.info.ID, Hostname: s.info.Hostname, Address: s.info.Address,
		Attributes: poolMarks(&s.info)}, inactive: true, extra: s.extra.deferredOnly()}
}

// checkDrained records a draining slave as drained once its last task has ended and been
// acknowledged.
func (c *Core) checkDrained(n uint32, s *slave) {
	if s.drain == nil || s.drained || s.busy || !s.connected() || s.tasks.count > 0 || len(s.executors) > 0 || len(s.orphans) > 0 {
		return
	}
	if c.restored.active() {
		return
	}
	if s.drainEndsGone() {
		s.busy = true
		c.propose(&drainedGone{n}, &registry.SlaveDrained{ID: s.info.ID}, &registry.MarkGone{ID: s.info.ID, At: c.now})
		return
	}
	s.busy = true
	c.propose(&slaveChange{n, answerTo{}, &drainedEffect{}}, &registry.SlaveDrained{ID: s.info.ID})
}

// drainEndsGone reports whether the slave is to be marked gone once it is empty. A drain never gives
// up volumes, although it may have been accepted while the slave was away.
func (s *slave) drainEndsGone() bool {
	return s.drain != nil && s.drain.MarkGone && !s.mayHaveVolumes()
}

func notRemovedProblem(s *slave, since time.Time) offer.Problem {
	id := string(s.info.ID)
	return offer.Problem{Code: "slave-not-removed", Severity: offer.SeverityWarning, Kind: "slave", Subject: id, Since: since,
		Message: "is drained, but was not marked gone, because it had persistent volumes",
		Advice:  "Move those that you need with meros volumes move VOLUME SLAVE. Then run: meros gone " + id}
}

type drainedEffect struct{}

func (*drainedEffect) apply(c *Core, _ uint32, s *slave) {
	s.drained = true
	c.countWitness(s, s.silent)
	c.rescindDrainOffers(s)
	c.note(Note{Event: "slave drained", Slave: s.info.ID})
}

type drainedGone struct{ n uint32 }

func (d *drainedGone) committed(c *Core, results []registry.Result) {
	change := slaveChange{d.n, answerTo{}, &goneEffect{}}
	change.committed(c, results[1:])
}
