package mastercore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// statusUpdate records a slave's status update, and forwards it to the task's framework.
func (c *Core) statusUpdate(slaveNum uint32, slave *slave, update *message.StatusUpdate) {
	status := update.Status
	namesOtherSlave := status.SlaveID != "" && status.SlaveID != slave.info.ID
	if namesOtherSlave || !isSlaveState(status.State) || !isSlaveState(update.Latest) {
		c.note(Note{Event: "status ignored", Slave: slave.info.ID, Task: status.TaskID, Reason: offer.ReasonInvalidField})
		return
	}
	frameworkNum, framework, live := c.frameworkOf(update.Framework)
	if !live {
		c.absorbOrphanStatus(slaveNum, slave, update)
		return
	}
	slot := c.findOn(frameworkNum, status.TaskID, slaveNum) // the index of the task's record
	if slot == 0 {
		c.handleUnknownStatus(slaveNum, slave, frameworkNum, framework, update)
		return
	}
	if c.tasks.records.get(slot).hidesStatus(status) { // its lease expired, and it was reported gone
		c.absorbExpiredStatus(slot, slave, update)
		c.checkDrained(slaveNum, slave)
		return
	}

	update = c.withEviction(slot, update) // adds the reason, if the master killed the task
	c.applyStatus(slot, slave, update.Status, update.Latest)
	task := c.tasks.records.mut(slot)
	task.unacked = !update.Status.UUID.IsZero() // a status without a UUID needs no acknowledgement

	if task.has(taskDuplicate) {
		c.absorbDuplicateStatus(slot, slave, update)
	} else {
		c.forwardStatus(framework, slave, update)
	}
	c.checkDrained(slaveNum, slave)
}

// applyStatus records a status, and frees the resources of a task that has ended. latest is the
// newest state that the slave knows. It runs ahead of the status while earlier ones wait for their
// acknowledgements, so a slow framework does not keep resources from being reused.
func (c *Core) applyStatus(slot uint32, slave *slave, status *offer.Status, latest offer.State) {
	task := c.tasks.records.mut(slot)
	if task.latest.Terminal() { // an end is final (T2), whatever a slave reports
		latest = task.latest
	}

	c.countEviction(task, slave, status)
	task.setStatus(status, latest)
	c.markBudgetsStale(task.slave) // disruption budgets count the healthy tasks
	task.flags &^= taskSuspect     // a slave whose disk still hangs will report that again

	// A task that had already ended when its slave re-registered has set no lease timer.
	if task.lease > 0 && !status.State.Terminal() && slave.leaseDue == 0 {
		c.watchLeases(task.slave, slave)
	}

	switch {
	case latest.Terminal():
		c.dropServiceInstance(task)
		c.noteBudgetFailure(slot, slave)
		c.keepRoom(slot, slave) // if it was a service, for its replacement
		c.releaseTask(task, slave)
		if status.UUID.IsZero() && status.State.Terminal() {
			c.finishTask(slot) // there is nothing to acknowledge
		}
	case !task.has(taskHolds):
		c.reinstateTask(task, slave)
	}
}

// releaseTask returns the resources of a task to the allocator.
func (c *Core) releaseTask(task *task, slave *slave) {
	if !task.has(taskHolds) {
		return
	}
	c.setUsingResources(task, false)
	c.recoverBatched(slave, task.framework, c.roleOf(task), c.tasks.resources.of(task.resources))
}

// forwardStatus sends an update on, with its slave's ID and a state that the framework understands.
func (c *Core) forwardStatus(framework *framework, slave *slave, update *message.StatusUpdate) {
	if framework.conn == 0 {
		return // the slave repeats the update until it is acknowledged; see also resendMissed
	}

	forwarded := &message.Update{Status: update.Status, Encoded: update.Encoded}
	state := update.Status.State.ForFramework(framework.info.Capabilities)
	if state != update.Status.State || update.Status.SlaveID != slave.info.ID {
		corrected := *update.Status
		corrected.SlaveID, corrected.State = slave.info.ID, state
		forwarded.Status, forwarded.Encoded = &corrected, ""
	}
	c.sendToFramework(framework, forwarded)
}

// acknowledge passes an acknowledgement on to the slave, and finishes a task whose end is
// acknowledged.
func (c *Core) acknowledge(frameworkNum uint32, framework *framework, ack *message.Acknowledge) {
	slaveNum, slave, known := c.slaveOf(ack.Slave)
	if !known || !slave.acceptsMessages() {
		return // the slave sends the update again when it is back
	}
	if ack.UUID.IsZero() {
		c.refuse(framework, offer.ReasonInvalidField, "acknowledge "+short(string(ack.Task))+": the uuid is zero")
		return
	}

	c.send(slave.conn, &message.StatusAck{Framework: framework.info.ID, Task: ack.Task, UUID: ack.UUID})

	slot := c.findOn(frameworkNum, ack.Task, slaveNum)
	if slot == 0 {
		return
	}
	task := c.tasks.records.mut(slot)
	if task.uuid != ack.UUID { // it is not for the status that was forwarded last
		return
	}
	task.unacked = false
	if task.state.Terminal() {
		c.finishTask(slot)
		c.checkDrained(slaveNum, slave)
	}
}

// finishTask moves a task from the live tasks to its framework's list of recently ended ones.
func (c *Core) finishTask(slot uint32) {
	task := c.tasks.records.mut(slot)
	slave, framework := c.slaves.mut(task.slave), c.frameworks.mut(task.framework)
	c.releaseTask(task, slave)
	c.dropServiceInstance(task)

	c.tasks.cut(&slave.tasks, bySlave, slot)
	c.tasks.cut(&framework.tasks, byOwner, slot)
	if !task.has(taskDuplicate) {
		c.tasks.removeFromIndex(slot)
		c.counts.ended[task.latest]++
	}
	task.flags = task.flags&^taskLive | taskDone
	delete(c.killing, slot)
	c.dropPlanInfo(slot)

	c.tasks.push(&framework.ended, byOwner, slot)
	for framework.ended.count > c.cfg.MaxCompletedTasks {
		oldest := framework.ended.head
		c.tasks.cut(&framework.ended, byOwner, oldest)
		c.tasks.drop(oldest)
	}
}

// isSlaveState reports whether a slave may report st. Only a master reports Unreachable and
// Unknown.
func isSlaveState(st offer.State) bool {
	return st.Valid() && st != offer.Unreachable && st != offer.Unknown
}
