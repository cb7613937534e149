package slavecore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
)

// launch handles a master's Launch. Each task goes through three steps: accept journals it, start
// follows once the record is on disk (T5), and startContainer has the shell run it. The tasks of one
// message share one flush. The checks and refusals are in launch_check.go.
func (c *Core) launch(m *message.Launch) {
	if refused := c.refuseWholeLaunch(m); refused {
		return
	}

	framework := c.framework(&m.Framework, true)
	leasedBefore := c.leases.tasks.len()
	checker := taskcheck.Checker{Scope: taskcheck.Admitted}
	if m.Group {
		c.launchGroup(framework, m, &checker)
	} else {
		c.launchEach(framework, m, &checker)
	}

	if c.leases.tasks.len() > leasedBefore {
		c.askRenewal() // a new task with a lease may have to wait for the answer
	}
	c.dropIfEmpty(framework) // every task may have been refused
}

// launchEach accepts or refuses each task of the message independently.
func (c *Core) launchEach(framework *framework, m *message.Launch, checker *taskcheck.Checker) {
	for i := range m.Tasks {
		info := &m.Tasks[i]
		state, reason, text := c.checkTask(framework, info, info.Executor, 0, checker)
		if reason != offer.ReasonNone {
			c.refuseTask(m, info.ID, state, reason, text)
			continue
		}
		c.accept(framework, m.Role, info, info.Executor, 0, 0)
	}
}

// launchGroup accepts all tasks of the message or none.
func (c *Core) launchGroup(framework *framework, m *message.Launch, checker *taskcheck.Checker) {
	if refused := c.refuseInvalidGroup(framework, m, checker); refused {
		return
	}

	c.lastGroup++
	for i := range m.Tasks {
		c.accept(framework, m.Role, &m.Tasks[i], m.Executor, c.lastGroup, len(m.Tasks))
	}
}

// accept records and journals a valid task. Outside a group, groupID and members are zero.
func (c *Core) accept(framework *framework, role string, info *offer.Task, executor *offer.Executor, groupID uint64, members int) {
	c.makeRoomFor(info) // evicts tasks that have borrowed the memory that it needs

	storage := &struct { // three records in one allocation
		task      task
		info      offer.Task // a copy, so that the whole message is not retained
		container container
	}{info: *info}
	t := &storage.task
	t.fw = framework
	t.info = &storage.info
	t.role = role
	t.state = offer.Staging
	t.groupID = groupID
	t.at = c.now
	if executor != nil && executor.ID != "" {
		t.exec = c.ensureExecutor(framework, role, executor)
	}
	t.build = c.buildFor(t)
	t.checks = newChecks(t)
	c.assignContainer(t, &storage.container)
	c.addTask(t)

	record := &Launched{Framework: framework.info, Role: role, Task: t.info, Container: t.container,
		Group: groupID, Members: uint32(members), At: t.at, Build: t.build}
	if t.exec != nil {
		record.Executor = t.exec.info.ID
	}
	c.persistFor(framework, record, continuation{kind: thenStart, task: t})
}

// assignContainer gives a task the container own, unless it runs in a custom executor's.
func (c *Core) assignContainer(t *task, own *container) {
	if !t.hasOwnContainer() {
		t.container = t.exec.container
		return
	}

	t.container = c.uuid().String()
	own.task = t
	c.containers[t.container] = own
	if t.groupID != 0 {
		t.group = c.ensureGroup(t.groupID)
	}
	if c.borrows(t.info) {
		c.lending.borrowers = append(c.lending.borrowers, own)
	}
}

// start is called once the launch is on disk.
func (c *Core) start(t *task) {
	if t.phase != phaseLaunching || t.gone { // it ended while its record was written
		return
	}
	if !t.hasOwnContainer() { // its custom executor gets it at the end of the Step, or once it subscribes
		t.phase = phaseQueued
		t.exec.queue = append(t.exec.queue, t)
		c.touch(t.exec)
		return
	}
	if leased := c.holdForLease(t); leased { // grantLease starts it, as soon as its lease is valid
		return
	}

	c.startContainer(t, false)
}

// startContainer has the shell run a task. recovered means that the slave journaled the launch
// before it restarted.
func (c *Core) startContainer(t *task, recovered bool) {
	t.phase = phaseStarting
	t.submitted = true
	t.firstStart = !recovered
	t.starts++
	c.armTimeLimit(t)

	start := Start{Container: t.container, Framework: t.fw.info, Role: t.role, Task: t.info,
		Resources: t.info.Resources, Borrowed: c.borrows(t.info), Recovered: recovered}
	start.Group, start.Beside = t.pod()
	if t.lease != nil {
		start.Renewal = c.leases.answeredSeq
	}
	if t.info.Function != "" && t.info.MaxCompletion > 0 {
		start.Deadline = t.at.Add(t.info.MaxCompletion)
	}

	c.freeIdleGPUs(t.info.Resources) // idle executors may hold the GPUs that it needs
	c.emit(start)
	if t.kill != nil { // a kill arrived before the start
		c.emit(Kill{Container: t.container})
	}
}
