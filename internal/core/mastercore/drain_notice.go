package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// maxDrainHolds is how many of the budgets that hold one drain up are shown.
const maxDrainHolds = 100

// A DrainWait says why a slave is not drained yet.
type DrainWait struct {
	Deadline time.Time // when the remaining tasks are killed regardless of their budgets
	Holds    []DrainHold
}

// A DrainHold is a disruption budget that needs tasks on a draining slave.
type DrainHold struct {
	Framework offer.FrameworkID
	Budget    offer.Budget
	Available int // tasks of the budget, on any slave
	Tasks     int // on this slave
}

// drainWait is the core's form of DrainWait. Views share it, so it is replaced and never changed.
type drainWait struct {
	deadline moment
	holds    []DrainHold
}

// A drainNotice is one that a framework's connection has received.
type drainNotice struct {
	conn      ConnID
	framework offer.FrameworkID
	inverse   offer.OfferID // set if it was an inverse offer
}

func (c *Core) stillConnected(n drainNotice) bool {
	_, f, ok := c.frameworkOf(n.framework)
	return ok && f.conn == n.conn
}

// notifyDrain notifies each connection once. A Go framework gets a Draining while its budget holds
// a task. A scheduler on the HTTP API gets an inverse offer whose unavailability starts when the
// last of the slave's tasks are killed. Its answer is ignored.
func (c *Core) notifyDrain(s *slave, remaining time.Duration) {
	more := s.ensureExtra()
	more.drainNotified = slices.DeleteFunc(more.drainNotified, func(n drainNotice) bool { return !c.stillConnected(n) })
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		t := c.tasks.records.get(slot)
		if !t.has(taskHolds) {
			continue
		}
		f := c.frameworks.get(t.framework)
		cn := c.conns[f.conn]
		if cn == nil || !cn.inverse && (!cn.drains || remaining == 0 || c.protectedBy(slot) == nil) ||
			slices.ContainsFunc(more.drainNotified, func(n drainNotice) bool { return n.conn == f.conn }) {
			continue
		}
		notice := drainNotice{conn: f.conn, framework: f.info.ID}
		if cn.inverse {
			notice.inverse = c.newInverseID(t.slave)
			c.sendInverse(&message.InverseOffers{Framework: f.info.ID, Offers: []message.InverseOffer{{ID: notice.inverse, Slave: s.info.ID,
				Address: s.info.Address, Unavailability: offer.Unavailability{Start: c.now.Add(remaining)}}}})
		} else {
			c.sendToFramework(c.frameworks.mut(t.framework), &message.Draining{Notice: offer.DrainNotice{Slave: s.info.ID, Remaining: remaining}})
		}
		more.drainNotified = append(more.drainNotified, notice)
	}
}

// announceDrain records the budgets that a drain waits for, and notifies the frameworks.
func (c *Core) announceDrain(s *slave) {
	more := s.ensureExtra()
	c.notifyDrain(s, time.Duration(max(more.drainBy-c.tick, 0)))
	wait := &drainWait{deadline: more.drainBy}
	index := map[*taskSet]int{} // into wait.holds; never ranged over
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		set := c.protectedBy(slot)
		if set == nil {
			continue
		}
		f := c.frameworks.get(set.key.framework)
		if at, ok := index[set]; ok {
			wait.holds[at].Tasks++
		} else if len(wait.holds) < maxDrainHolds {
			index[set] = len(wait.holds)
			wait.holds = append(wait.holds, DrainHold{f.info.ID, offer.Budget{Name: set.key.name, MinRunning: set.minRunning}, c.spareInBudget(set) + set.minRunning, 1})
		}
	}
	s.drainWait = wait
}

// cancelDrainNotices tells the notified frameworks that their tasks stay.
func (c *Core) cancelDrainNotices(s *slave) {
	s.drainWait = nil
	c.rescindDrainOffers(s)
	if s.extra == nil {
		return
	}
	for _, n := range s.extra.drainNotified {
		if c.stillConnected(n) {
			c.send(n.conn, &message.Draining{Notice: offer.DrainNotice{Slave: s.info.ID, Cancelled: true}})
		}
	}
	s.extra.drainNotified = nil
}

// rescindDrainOffers withdraws the inverse offers of a drain that has ended.
func (c *Core) rescindDrainOffers(s *slave) {
	if s.extra == nil {
		return
	}
	s.extra.drainNotified = slices.DeleteFunc(s.extra.drainNotified, func(n drainNotice) bool {
		if n.inverse != "" && c.stillConnected(n) {
			c.send(n.conn, &message.InverseOffers{Framework: n.framework, Rescinded: []offer.OfferID{n.inverse}})
		}
		return n.inverse != ""
	})
}

func (v *viewData) drainWait(s *slave) *DrainWait {
	if s.drainWait == nil || s.drain == nil {
		return nil
	}
	holds := slices.DeleteFunc(slices.Clone(s.drainWait.holds), func(h DrainHold) bool { return v.find(h.Framework) == nil })
	return &DrainWait{v.timeOf(s.drainWait.deadline), holds}
}
