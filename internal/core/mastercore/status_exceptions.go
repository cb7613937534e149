package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// absorbOrphanStatus handles a status whose framework was removed. Only the master is left to
// acknowledge it.
func (c *Core) absorbOrphanStatus(slaveNum uint32, slave *slave, update *message.StatusUpdate) {
	c.shutDownUnknown(slave, update.Framework)
	if !c.restored.active() {
		c.acknowledgeByMaster(slave, update)
	}
	if update.Latest.Terminal() {
		c.orphanEnded(slaveNum, slave, orphanKey{framework: update.Framework, task: update.Status.TaskID})
	}
}

// handleUnknownStatus handles a status of a task that the master has no record of on that slave.
func (c *Core) handleUnknownStatus(slaveNum uint32, slave *slave, frameworkNum uint32, framework *framework, update *message.StatusUpdate) {
	id := update.Status.TaskID
	switch {
	case c.tasks.find(frameworkNum, id) != 0:
		// Only the task's own slave may report on it. A duplicate is reported at registration.
		c.note(Note{Event: "status ignored", Slave: slave.info.ID, Framework: update.Framework, Task: id, Reason: offer.ReasonSlaveConflict})
	case !update.Status.UUID.IsZero() && slices.Contains(c.expiredTasksOn(slaveNum, framework), id):
		c.acknowledgeByMaster(slave, update) // the slave has missed the first acknowledgement
	default:
		c.note(Note{Event: "status of unknown task", Slave: slave.info.ID, Framework: update.Framework, Task: id})
		c.forwardStatus(framework, slave, update)
		c.checkDrained(slaveNum, slave)
	}
}

// absorbDuplicateStatus acknowledges a status of a duplicate task that is being killed. It is not
// forwarded, because the framework would apply it to the live task.
func (c *Core) absorbDuplicateStatus(slot uint32, s *slave, m *message.StatusUpdate) {
	c.acknowledgeByMaster(s, m)
	if t := c.tasks.records.mut(slot); t.has(taskLive) {
		t.unacked = false
		if m.Status.State.Terminal() {
			c.finishTask(slot)
		}
	}
}

// acknowledgeByMaster acknowledges an update that is not forwarded, if it needs that.
func (c *Core) acknowledgeByMaster(s *slave, m *message.StatusUpdate) {
	if !m.Status.UUID.IsZero() {
		c.send(s.conn, &message.StatusAck{Framework: m.Framework, Task: m.Status.TaskID, UUID: m.Status.UUID})
	}
}

// reinstateTask counts a task's resources as used again. The task was unreachable, and its slave
// did not list it when it came back, but it runs after all.
func (c *Core) reinstateTask(t *task, s *slave) {
	used := s.firm(c.tasks.resources.of(t.resources))
	if !c.freeOn(s).Contains(used) {
		c.rescindSlave(s)
		s.overcommitted = s.overcommitted || !c.freeOn(s).Contains(used)
	}
	c.setUsingResources(t, true)
	if len(used) > 0 {
		c.apply(allocator.Used{Allotment: allocator.Allotment{Framework: c.frameworks.get(t.framework).info.ID, Role: c.roleOf(t),
			Slave: s.info.ID, Resources: used}})
	}
}

// findOn returns the slot of a framework's task on one slave, even if it is a duplicate, or 0.
func (c *Core) findOn(framework uint32, id offer.TaskID, slaveNumber uint32) uint32 {
	slot := c.tasks.find(framework, id)
	if slot == 0 || c.tasks.records.get(slot).slave == slaveNumber {
		return slot
	}
	for at := c.slaves.mut(slaveNumber).tasks.head; at != 0; {
		t := c.tasks.records.get(at)
		if t.has(taskDuplicate) && t.framework == framework && t.id() == id {
			return at
		}
		at = t.inSlave.next
	}
	return 0
}

// resendMissed has the slaves send again what a framework has not acknowledged, because it may have
// gone to a connection that was lost.
func (c *Core) resendMissed(f *framework) {
	asked := map[uint32]bool{}
	for slot := f.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if s := c.slaves.get(t.slave); t.unacked && !asked[t.slave] && s.connected() {
			asked[t.slave] = true
			c.send(s.conn, &message.Resend{Framework: f.info.ID})
		}
		slot = t.inOwner.next
	}
}

// setByMaster gives a task a state that no slave has reported.
func (c *Core) setByMaster(t *task, state offer.State, reason offer.Reason, text string) {
	t.setStatus(&offer.Status{State: state, Source: offer.SourceMaster, Reason: reason, Message: text, Time: c.now}, state)
	c.markBudgetsStale(t.slave)
	c.loseServiceInstance(t)
}

// sendMasterStatus sends the master's record of a task to its framework. The update has no UUID and
// is not retried.
func (c *Core) sendMasterStatus(slot uint32, s *slave) {
	t := c.tasks.records.get(slot)
	f := c.frameworks.mut(t.framework)
	if f.conn == 0 || f.state != frameworkLive || t.has(taskDuplicate) {
		return
	}
	st := t.status(s.info.ID)
	st.UUID = offer.UUID{}
	st.Source = offer.SourceMaster
	if st.State == offer.Unreachable {
		st.UnreachableTime = s.since
	}
	st.State = st.State.ForFramework(f.info.Capabilities)
	c.sendToFramework(f, &message.Update{Status: &st})
}

// sendTaskReturned reports that an unreachable task is back. If it has ended meanwhile, its slave
// reports that instead.
func (c *Core) sendTaskReturned(slot uint32, s *slave) {
	t := c.tasks.records.get(slot)
	f := c.frameworks.mut(t.framework)
	if t.latest.Terminal() || f.conn == 0 || t.has(taskDuplicate) {
		return
	}
	c.sendToFramework(f, &message.Update{Status: &offer.Status{TaskID: t.id(), SlaveID: s.info.ID, State: t.state.ForFramework(f.info.Capabilities),
		Source: offer.SourceMaster, Reason: offer.ReasonSlaveReregistered, Time: c.now}})
}

// sendLaunchRefused reports a task that was not launched.
func (c *Core) sendLaunchRefused(f *framework, t *offer.Task, state offer.State, reason offer.Reason, text string) {
	c.counts.ended[state]++
	if f.conn == 0 {
		return
	}
	c.sendToFramework(f, &message.Update{Status: &offer.Status{TaskID: t.ID, SlaveID: t.SlaveID, State: state.ForFramework(f.info.Capabilities),
		Source: offer.SourceMaster, Reason: reason, Message: text, Time: c.now}})
}

// unreachableTime is what a status of a task on an unreachable slave carries.
func (s *slave) unreachableTime() time.Time {
	if s.state == slaveUnreachable {
		return s.since
	}
	return time.Time{}
}
