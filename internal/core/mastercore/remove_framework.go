package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// proposeRemoval proposes to remove a framework permanently. It waits for a write in flight, but
// goes ahead of the framework's queued changes, which could starve it.
func (c *Core) proposeRemoval(n uint32, f *framework, to answerTo) {
	if f.busy {
		if f.removal == nil || *f.removal == (answerTo{}) {
			f.removal = &to
		} else {
			c.answer(to, offer.Refuse(offer.ReasonLimitReached, "framework "+string(f.info.ID)+" is about to be removed"))
		}
		return
	}
	f.busy = true
	c.propose(&frameworkRemoval{n, to}, &registry.RemoveFramework{ID: f.info.ID})
}

type frameworkRemoval struct {
	n  uint32
	to answerTo
}

func (r *frameworkRemoval) committed(c *Core, results []registry.Result) {
	f := c.frameworks.mut(r.n)
	f.busy = false
	if bad := results[0].Err; bad != nil {
		c.answer(r.to, bad)
		c.refuse(f, bad.Reason, bad.Message)
		c.resumeFramework(r.n, f)
		return
	}
	if f.waiting != nil {
		c.dismiss(f.waiting.conn, offer.ReasonFrameworkCompleted, "framework "+string(f.info.ID)+" was removed; its id is retired")
		f.waiting = nil
	}
	c.dismissStandbys(f)
	c.removeFramework(r.n, f, r.to != answerTo{})
	c.answer(r.to, nil)
	if f.removal != nil {
		c.answer(*f.removal, nil)
		f.removal = nil
	}
}

// removeFramework applies a committed removal. The tasks count as ended at once, because no
// scheduler remains to acknowledge them. Their resources stay allocated as orphans until the slaves
// report their end.
func (c *Core) removeFramework(n uint32, f *framework, byOperator bool) {
	c.note(Note{Event: "framework removed", Framework: f.info.ID})
	c.recoverOffers(f)
	last := ConnID(0)
	for i, s := range c.slaves.all() {
		if s.state != slaveRegistered && s.extra == nil {
			continue
		}
		s = c.slaves.mut(i)
		c.dropDeferred(s, func(q deferredQuery) bool { return q.framework == n })
		if s.state != slaveRegistered {
			continue
		}
		if s.conn != 0 && c.runsOn(n, f, i, s) {
			c.send(s.conn, &message.FrameworkShutdown{Framework: f.info.ID})
		}
		c.orphanExecutors(n, f, s)
	}
	for f.tasks.head != 0 {
		slot := f.tasks.head
		t := c.tasks.records.mut(slot)
		if !t.latest.Terminal() {
			c.setByMaster(t, offer.Killed, offer.ReasonFrameworkRemoved, "")
		}
		owner := t.slave
		c.orphanTask(t, c.slaves.mut(owner))
		c.finishTask(slot)
		c.checkDrained(owner, c.slaves.mut(owner))
	}
	last = f.conn
	if last != 0 {
		why := " was torn down"
		if byOperator {
			why = " was removed by an operator"
		}
		c.dismiss(last, offer.ReasonFrameworkCompleted, "framework "+string(f.info.ID)+why)
	} else {
		c.counts.away--
	}
	delete(c.restored.withheld, n)
	c.sweepBudgets(f, true)
	c.forgetDemands(f)
	c.apply(allocator.FrameworkRemoved{Framework: f.info.ID})
	if f.info.Capabilities.Has(offer.StandBy) {
		c.standbyByName[f.info.Name] = slices.DeleteFunc(c.standbyByName[f.info.Name], func(other uint32) bool { return other == n })
		if len(c.standbyByName[f.info.Name]) == 0 {
			delete(c.standbyByName, f.info.Name)
		}
	}
	f.state, f.conn, f.held, f.store, f.nextUpdate = frameworkCompleted, 0, nil, nil, nil
	f.removed = c.tick
	c.setFrameworkTimer(n, f, 0)
	c.completed = append(c.completed, n)
	for len(c.completed) > c.cfg.MaxCompletedFrameworks {
		c.dropCompleted(c.completed[0])
		c.completed = c.completed[1:]
	}
}

// runsOn reports whether a framework has a task or an executor on a slave.
func (c *Core) runsOn(n uint32, f *framework, slaveNumber uint32, s *slave) bool {
	if slices.ContainsFunc(s.executors, func(e executor) bool { return e.framework == n }) {
		return true
	}
	// The shorter list decides.
	if f.tasks.count < s.tasks.count {
		for slot := f.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inOwner.next {
			if c.tasks.records.get(slot).slave == slaveNumber {
				return true
			}
		}
		return false
	}
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		if c.tasks.records.get(slot).framework == n {
			return true
		}
	}
	return false
}

func (c *Core) dropCompleted(n uint32) {
	f := c.frameworks.mut(n)
	for f.ended.head != 0 {
		slot := f.ended.head
		c.tasks.cut(&f.ended, byOwner, slot)
		c.tasks.drop(slot)
	}
	*f = framework{}
}
