package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// unfit reports whether the slave's self-check keeps new work away. It may still be offerable, for
// work that needs its volumes.
func (s *slave) unfit() bool { return s.condition >= message.Unfit }

// diskHung reports whether the slave answers, but waits for its disk.
func (s *slave) diskHung() bool { return s.connected() && s.condition >= message.Stalled }

func (s *slave) setCondition(to message.Condition) {
	s.condition = min(to, message.Hung)
	s.volumesOnly = to == message.Unfit && len(s.info.Resources.Volumes()) > 0
}

// takesWork reports whether the slave's condition allows any offer.
func (s *slave) takesWork() bool { return !s.unfit() || s.volumesOnly }

// applySelfCheck takes a slave's report on itself.
func (c *Core) applySelfCheck(s *slave, m *message.Pong) {
	c.setSlaveProblems(s, m.Problems)
	c.withholdPorts(s, m.BusyPorts)
	was := s.condition
	if min(m.Condition, message.Hung) != was {
		s.setCondition(m.Condition)
		c.updateSilent(s)
		if s.unfit() {
			c.rescindSlave(s)
		}
		c.updateOfferable(s)
	}
	switch {
	case s.condition == message.Hung && !c.holdsJobs():
		c.suspectJobs(s)
	case s.condition != message.Hung && was == message.Hung:
		c.clearSuspects(s)
	}
}

// suspectJobs reports the replaceable tasks of a hung slave as unreachable. Their records keep
// their state and resources, because the slave stays registered.
func (c *Core) suspectJobs(s *slave) {
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		t, x := c.tasks.records.get(slot), c.planInfos[slot]
		serves := t.state != offer.Staging && (x != nil && x.endless || c.instanceOf(t) != nil)
		if t.has(taskSuspect) || t.state.Terminal() || t.state == offer.Unreachable || serves || t.lease > 0 || c.usesVolume(s, t) {
			continue
		}
		c.tasks.records.mut(slot).flags |= taskSuspect
		if f := c.frameworks.mut(t.framework); f.conn != 0 && !t.has(taskDuplicate) {
			c.sendSuspected(f, t, s)
		}
	}
}

func (c *Core) usesVolume(s *slave, t *task) bool {
	e := s.executor(t.framework, t.executor())
	return len(c.tasks.resources.of(t.resources).Volumes()) > 0 || e != nil && len(e.resources.Volumes()) > 0
}

func (c *Core) sendSuspected(f *framework, t *task, s *slave) {
	c.sendToFramework(f, &message.Update{Status: &offer.Status{TaskID: t.id(), SlaveID: s.info.ID, Source: offer.SourceMaster,
		State: offer.Unreachable.ForFramework(f.info.Capabilities), Reason: offer.ReasonDiskFailed, Message: "the disk of its slave hangs",
		Time: c.now, UnreachableTime: c.now}})
}

// clearSuspects tells frameworks that the tasks of a slave whose disk has recovered are back.
func (c *Core) clearSuspects(s *slave) {
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		if c.tasks.records.get(slot).has(taskSuspect) {
			c.tasks.records.mut(slot).flags &^= taskSuspect
			c.sendTaskReturned(slot, s)
		}
	}
}

// trimToVolumes reduces an allotment on an unfit slave to what work with a volume needs, and reports
// whether it has a volume. Unreserved resources stay only if the reservations alone run no task.
func (c *Core) trimToVolumes(a *allocator.Allotment) bool {
	if len(a.Resources.Volumes()) == 0 {
		return false
	}
	reserved, rest := a.Resources.Reserved(), *a
	rest.Resources = a.Resources.Unreserved()
	if reserved.CPUs() > 0 && reserved.Mem() > 0 && len(rest.Resources) > 0 {
		a.Resources = reserved
		c.apply(allocator.Recovered{Allotment: rest, Refuse: time.Second})
	}
	return true
}
