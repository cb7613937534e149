package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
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

// announceDrain records the budgets that a drain waits for, and notifies their frameworks. A new
// connection of a framework is notified again.
func (c *Core) announceDrain(s *slave) {
	more := s.more()
	wait := &drainWait{deadline: more.drainBy}
	index := map[*taskSet]int{} // into wait.holds; looked up
	more.drainNotified = slices.DeleteFunc(more.drainNotified, func(id ConnID) bool { return c.conns[id] == nil })
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).slaveNext {
		set := c.protectedBy(slot)
		if set == nil {
			continue
		}
		f := c.frameworks.mut(set.key.framework)
		if cn := c.conns[f.conn]; cn != nil && cn.drains && !slices.Contains(more.drainNotified, f.conn) {
			more.drainNotified = append(more.drainNotified, f.conn)
			c.toFramework(f, &message.Draining{Notice: offer.DrainNotice{Slave: s.info.ID, Remaining: time.Duration(max(more.drainBy-c.tick, 0))}})
		}
		if at, ok := index[set]; ok {
			wait.holds[at].Tasks++
		} else if len(wait.holds) < maxDrainHolds {
			index[set] = len(wait.holds)
			wait.holds = append(wait.holds, DrainHold{f.info.ID, offer.Budget{Name: set.key.name, MinRunning: set.least}, c.spare(set) + set.least, 1})
		}
	}
	s.drainWait = wait
}

// cancelDrainNotices tells the notified frameworks that their tasks stay.
func (c *Core) cancelDrainNotices(s *slave) {
	s.drainWait = nil
	if s.extra == nil {
		return
	}
	for _, id := range s.extra.drainNotified {
		if c.conns[id] != nil {
			c.send(id, &message.Draining{Notice: offer.DrainNotice{Slave: s.info.ID, Cancelled: true}})
		}
	}
	s.extra.drainNotified = nil
}

func (v *View) drainWait(s *slave) *DrainWait {
	if s.drainWait == nil || s.drain == nil {
		return nil
	}
	holds := slices.DeleteFunc(slices.Clone(s.drainWait.holds), func(h DrainHold) bool { return v.find(h.Framework) == nil })
	return &DrainWait{v.timeOf(s.drainWait.deadline), holds}
}
