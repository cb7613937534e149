package slavecore

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// refuseWholeLaunch refuses a launch that is malformed, or that the slave cannot take now, and
// reports whether it did.
func (c *Core) refuseWholeLaunch(m *message.Launch) bool {
	if err := offer.ValidateID("framework id", string(m.Framework.ID)); err != nil {
		c.note("launch refused", "", "", offer.ReasonInvalidField, err.Error())
		return true
	}
	if err := resource.ValidateRole(m.Role); err != nil { // it would keep the slave from ever registering again
		c.note("launch refused", m.Framework.ID, "", offer.ReasonInvalidField, err.Error())
		return true
	}
	if reason, text := c.refusesLaunches(m.Framework.ID); reason != offer.ReasonNone {
		for i := range m.Tasks {
			c.reportAbsentTask(m.Framework, m.Role, m.Tasks[i].ID, offer.Dropped, reason, text)
		}
		return true
	}
	return false
}

func (c *Core) refusesLaunches(id offer.FrameworkID) (offer.Reason, string) {
	switch f := c.frameworks.get(id); {
	case c.stop != nil, c.nodeStop != nil:
		return offer.ReasonShuttingDown, "the slave is about to stop"
	case c.draining != nil:
		return offer.ReasonSlaveDraining, c.drainText()
	case f != nil && f.removed:
		return offer.ReasonFrameworkRemoved, "the framework was shut down"
	}
	return offer.ReasonNone, ""
}

// refuseInvalidGroup refuses every task of a group if one cannot be accepted, and reports whether
// it did.
func (c *Core) refuseInvalidGroup(f *framework, m *message.Launch, checker *taskcheck.Checker) bool {
	ids := make(map[offer.TaskID]bool, len(m.Tasks))
	for i := range m.Tasks {
		member := &m.Tasks[i]
		state, reason, text := c.checkTask(f, member, m.Executor, len(m.Tasks), checker)
		if reason == offer.ReasonNone && ids[member.ID] {
			state, reason, text = offer.Error, offer.ReasonDuplicateID, "the id is in the group twice"
		}
		ids[member.ID] = true
		if reason == offer.ReasonNone {
			continue
		}

		for j := range m.Tasks {
			if j == i {
				c.refuseTask(m, member.ID, state, reason, text)
			} else {
				c.refuseTask(m, m.Tasks[j].ID, offer.Dropped, offer.ReasonTaskGroupInvalid, fmt.Sprintf("task %q of the group: %s", member.ID, text))
			}
		}
		return true
	}
	return false
}

// refuseTask reports a refused launch. It stays silent if the ID is in use, because the update
// would be taken for the existing task's end.
func (c *Core) refuseTask(m *message.Launch, id offer.TaskID, state offer.State, reason offer.Reason, text string) {
	if c.task(m.Framework.ID, id) != nil {
		c.note("launch refused", m.Framework.ID, id, reason, text)
		return
	}
	c.reportAbsentTask(m.Framework, m.Role, id, state, reason, text)
}

// checkTask returns why a task cannot be accepted, or ReasonNone. members is the size of its group,
// or zero.
func (c *Core) checkTask(f *framework, t *offer.Task, ex *offer.Executor, members int, checker *taskcheck.Checker) (offer.State, offer.Reason, string) {
	if f.tasks.get(t.ID) != nil {
		return offer.Error, offer.ReasonDuplicateID, "the id is in use"
	}
	var group taskcheck.Group
	if members > 0 {
		if err := taskcheck.Executor(ex); err != nil {
			return offer.Error, offer.ReasonTaskInvalid, err.Error()
		}
		group = taskcheck.Under(ex)
	}
	if fault := checker.Task(t, group); fault != nil {
		return offer.Error, fault.Reason, fault.Err.Error()
	}
	if text := c.missingVolume(t.Resources); text != "" {
		return offer.Dropped, offer.ReasonInsufficient, text
	}
	if state, reason, text := c.checkLoan(t, ex); reason != offer.ReasonNone {
		return state, reason, text
	}
	more := max(members, 1)
	if c.live+more > c.cfg.MaxTasks {
		return offer.Dropped, offer.ReasonLimitReached, fmt.Sprintf("the slave holds %d tasks (allowed: %d)", c.live, c.cfg.MaxTasks)
	}
	if c.tasks+more > 2*c.cfg.MaxTasks {
		return offer.Dropped, offer.ReasonLimitReached, fmt.Sprintf("the slave holds %d tasks, %d of which have ended without an acknowledgement (allowed: %d)",
			c.tasks, c.tasks-c.live, 2*c.cfg.MaxTasks)
	}
	if n := c.registrationBytes + sizeOfOutline(t, ex); n > c.cfg.MaxDescribed {
		return offer.Dropped, offer.ReasonLimitReached, fmt.Sprintf("names, labels and resources of the slave's tasks would have %d bytes (allowed: %d)", n,
			c.cfg.MaxDescribed)
	}
	if ex != nil {
		if e := f.executors.get(ex.ID); e != nil {
			if !sameExecutor(&e.info, ex) {
				return offer.Error, offer.ReasonTaskInvalid, fmt.Sprintf("executor %q is already running with a different definition; "+
					"give the changed executor a new ID, or shut the running one down first", ex.ID)
			}
			if e.phase == execStopping {
				return offer.Dropped, offer.ReasonExecutorTerminated, fmt.Sprintf("executor %q is about to end", ex.ID)
			}
			if v := e.missingVolumes(t); e.submitted && !v.Empty() {
				return offer.Error, offer.ReasonTaskInvalid, fmt.Sprintf("volume %.200s: executor %q runs already, without it (allowed: volumes of the tasks "+
					"that it was started for, and its own)", v.String(), ex.ID)
			}
		} else if text := c.missingVolume(ex.Resources); text != "" {
			return offer.Dropped, offer.ReasonInsufficient, "executor: " + text
		}
	}
	return 0, offer.ReasonNone, ""
}

// missingVolume returns an error text if a volume is not on the slave, because its creation failed
// or it was destroyed.
func (c *Core) missingVolume(rs resource.Resources) string {
	if volumes := rs.Volumes(); !c.slave.Resources.Contains(volumes) {
		return fmt.Sprintf("volume %.200s is not on the slave", volumes.String())
	}
	return ""
}

// reportAbsentTask reports a task that the slave does not hold. The update is retried but not
// journaled: if it is lost, the master asks again.
func (c *Core) reportAbsentTask(info offer.Framework, role string, id offer.TaskID, state offer.State, reason offer.Reason, text string) {
	if c.task(info.ID, id) != nil {
		return
	}
	if c.tasks >= 2*c.cfg.MaxTasks {
		c.note("answer dropped", info.ID, id, offer.ReasonLimitReached, text)
		return
	}
	f := c.framework(&info, false)
	t := &task{fw: f, info: &offer.Task{ID: id, SlaveID: c.slave.ID}, role: role, state: state, phase: phaseEnded, answerOnly: true}
	c.addTask(t)
	st := c.report(t, state, reason, text)
	t.stream.push(st, st.UUID)
	t.stream.markDurable(st.UUID)
	c.note("task refused", info.ID, id, reason, text)
	c.sendNext(t)
}
