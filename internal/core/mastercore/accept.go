package mastercore

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// acceptState is the state of an accept while its operations are applied in order.
type acceptState struct {
	frameworkNum uint32
	framework    *framework
	slaveNum     uint32
	slave        *slave
	role         string
	offered      resource.Resources // the sum of the offers
	left         resource.Resources // what the operations so far have not used
	granted      bool               // all offers are grants
	keptUntil    time.Duration      // see planner.Grant.KeptUntil

	// For launches:
	tenant  bool // the tasks are a tenant's
	capped  bool // admission rules bound their cpus
	checker taskcheck.Checker
	launch  *message.Launch // the next message to the slave, or nil
	bytes   int             // the size of that message's tasks

	// For reservations and volumes; see reservation.go:
	changed        bool                // one was created or removed
	notReserved    *offer.Refusal      // why a reservation in lent room was refused; nil if none was
	unreserved     resource.Quantities // by this accept, which may reserve as much again
	operations     int                 // the framework's unacknowledged operations on the slave
	conversionWork int                 // resource entries scanned; see maxConversionWork
}

// applyAccept takes the offers that an accept names, applies its operations, and recovers the unused
// resources. Core.accept, in accept_check.go, calls it when the last part of an accept has arrived.
func (c *Core) applyAccept(frameworkNum uint32, framework *framework, request *pendingAccept) {
	offers, whyInvalid := c.checkOffers(frameworkNum, request)
	if whyInvalid != "" {
		c.rejectAccept(frameworkNum, framework, request, whyInvalid)
		return
	}

	slaveNum, role := offers[0].slave, offers[0].role // the same for all offers
	accept := &acceptState{frameworkNum: frameworkNum, framework: framework, slaveNum: slaveNum, slave: c.slaves.mut(slaveNum),
		role: role, tenant: request.tenants.Contains(role), capped: request.capped.Contains(role)}
	accept.operations = accept.slave.unacknowledged(frameworkNum)
	c.takeOffers(accept, offers)

	operations := c.withGrantDefaults(offers, request.operations)
	operations = c.withRoleTimeLimits(role, operations)
	if len(operations) > 0 {
		c.counts.accepted += uint64(len(offers))
	} else { // an accept without operations is a decline
		c.counts.declined += uint64(len(offers))
	}
	for i := range operations {
		c.applyOperation(accept, &operations[i])
	}

	c.recoverUnused(accept, request.filter)
	if slices.ContainsFunc(offers, func(o *outstanding) bool { return o.grant != nil }) {
		c.settleGrants(accept, offers, len(operations) > 0, request.filter.Duration()) // tells the planner
	}
}

// takeOffers ends the offers, and gives their resources to the accept.
func (c *Core) takeOffers(accept *acceptState, offers []*outstanding) {
	for _, o := range offers {
		accept.left = accept.left.Add(o.resources)
		c.takeOffer(o)
	}
	accept.offered = accept.left
	accept.granted = !slices.ContainsFunc(offers, func(o *outstanding) bool { return o.grant == nil })
	accept.keptUntil = keptUntil(offers)
}

func (c *Core) applyOperation(accept *acceptState, op *offer.Operation) {
	if accept.notReserved != nil { // an earlier reservation failed, and so do the tasks that need it
		op = c.dropUnreserved(accept, op)
	}
	if op == nil {
		return
	}

	switch op.Kind {
	case offer.OperationLaunch:
		c.launch(accept, op)
	case offer.OperationLaunchGroup:
		c.launchGroup(accept, op)
	case offer.OperationReserve, offer.OperationUnreserve, offer.OperationCreate, offer.OperationDestroy,
		offer.OperationGrowVolume, offer.OperationShrinkVolume, offer.OperationDestroyEmpty, offer.OperationRelabel:
		c.convert(accept, op)
	default:
		c.refuseOperation(accept, op, offer.ReasonUnsupported, "operation of kind "+op.Kind.String()+" is not known")
	}
}

// launch checks and records each task independently, and sends the tasks to the slave.
func (c *Core) launch(accept *acceptState, op *offer.Operation) {
	for i := range op.Tasks {
		task := &op.Tasks[i]
		size := offercheck.SizeOfTask(task)
		left, refusal := c.checkLaunch(accept, task, size)
		if refusal != nil {
			c.sendLaunchRefused(accept.framework, task, offer.Error, refusal.Reason, refusal.Message)
			continue
		}

		accept.left = left
		c.allocateShared(accept, task.Resources)
		c.addExecutorIfNew(accept, task.Executor)
		c.addTask(accept, task, task.Gang)
		c.queueLaunch(accept, task, size, len(op.Tasks)-i)
	}
	c.flushLaunch(accept)
}

// addTask records a launched task as staging, in the lists of its slave and its framework.
func (c *Core) addTask(accept *acceptState, task *offer.Task, gang string) {
	var executorID offer.ExecutorID
	if task.Executor != nil {
		executorID = task.Executor.ID
	}
	slot := c.tasks.pack(accept.frameworkNum, accept.slaveNum, accept.role, task, executorID)
	c.tasks.push(&accept.slave.tasks, bySlave, slot)
	c.tasks.push(&accept.framework.tasks, byOwner, slot)
	c.tasks.addToIndex(slot)
	c.tasks.records.mut(slot).flags |= taskLive

	c.setUsingResources(c.tasks.records.mut(slot), true) // for its role's metered use
	c.recordPlanInfo(slot, task, gang, 0)                // for backfill and preemption
	c.addServiceInstance(slot, task, nil)                // for service discovery
	c.taskLaunched(accept, slot, task)                   // for the planner
	if task.Lease > 0 {
		c.markLeasesRenewed(accept.slaveNum, accept.slave)
		if accept.slave.leaseExpiry(task.Lease) < accept.slave.leaseDue {
			c.watchLeases(accept.slaveNum, accept.slave)
		}
	}
}

// queueLaunch adds a task to the next message to the slave, after sending that message if it is
// full. A new message gets room for the remaining tasks.
func (c *Core) queueLaunch(accept *acceptState, task *offer.Task, size, remaining int) {
	if accept.bytes+size > c.cfg.MaxLaunchBytes {
		c.flushLaunch(accept)
	}
	if accept.launch == nil {
		accept.launch = &message.Launch{Framework: frameworkForSlave(&accept.framework.info), Role: accept.role,
			Tasks: make([]offer.Task, 0, remaining)}
	}
	accept.appendTask(accept.launch, task)
	accept.bytes += size
}

// appendTask adds the slave's copy of a task to a message.
func (accept *acceptState) appendTask(launch *message.Launch, task *offer.Task) {
	launch.Tasks = append(launch.Tasks, *task)
	sent := &launch.Tasks[len(launch.Tasks)-1]
	sent.SlaveID = accept.slave.info.ID
	accept.keepCPUCap(sent)
}

func (c *Core) flushLaunch(accept *acceptState) {
	if accept.launch != nil {
		c.send(accept.slave.conn, accept.launch)
		accept.launch, accept.bytes = nil, 0
	}
}

// recoverUnused returns the rest of the offers to the allocator. The filter says for how long the
// framework does not want them again.
func (c *Core) recoverUnused(accept *acceptState, filter offer.Filter) {
	if len(accept.left) == 0 {
		return
	}

	refuseFor := filter.Duration()
	switch {
	case accept.granted: // filters are for plain offers
		refuseFor = 0
	case !accept.changed && accept.left.Equal(accept.offered): // nothing was used, so this is a decline
		refuseFor = max(refuseFor, c.cfg.MinRefuse)
	}

	declined := accept.left
	if accept.changed { // new reservations and volumes get no filter: the framework has yet to see them
		declined = accept.left.Filter(func(r resource.Resource) bool { return slices.ContainsFunc(accept.offered, r.SameKind) })
		created, _ := accept.left.Sub(declined)
		c.recover(accept.slave, accept.frameworkNum, accept.role, created, 0)
	}
	c.recover(accept.slave, accept.frameworkNum, accept.role, declined, refuseFor)
}

// launchGroup launches all tasks or none, in one message.
func (c *Core) launchGroup(accept *acceptState, op *offer.Operation) {
	if len(op.Tasks) == 0 {
		c.refuseOperation(accept, op, offer.ReasonTaskGroupInvalid, "the group has no task")
		return
	}
	left, refusal := c.checkGroup(accept, op)
	if refusal != nil {
		c.refuseGroup(accept, op, refusal.Message)
		return
	}

	gang := "" // the members end together, so they are preempted together
	if len(op.Tasks) > 1 {
		gang = "group " + utoa(c.cfg.Reign) + "-" + utoa(c.nextOffer) + " " + string(op.Tasks[0].ID)
	}
	launch := &message.Launch{Framework: frameworkForSlave(&accept.framework.info), Role: accept.role,
		Group: true, Executor: op.Executor, Tasks: make([]offer.Task, 0, len(op.Tasks))}

	accept.left = left
	c.addExecutorIfNew(accept, op.Executor)
	for i := range op.Tasks {
		task := &op.Tasks[i]
		c.allocateShared(accept, task.Resources)
		c.addTask(accept, task, cmp.Or(task.Gang, gang))
		accept.appendTask(launch, task)
	}
	c.send(accept.slave.conn, launch)
}

// addExecutorIfNew records an executor that the launch will start. It accepts nil.
func (c *Core) addExecutorIfNew(accept *acceptState, e *offer.Executor) {
	if accept.startsExecutor(e) {
		c.allocateShared(accept, e.Resources)
		accept.slave.addExecutor(executor{framework: accept.frameworkNum, id: e.ID, role: accept.role, resources: e.Resources})
	}
}

func (accept *acceptState) startsExecutor(e *offer.Executor) bool {
	return e != nil && accept.slave.executor(accept.frameworkNum, e.ID) == nil
}

// allocateShared tells the allocator that a task or executor holds shared volumes. They count in
// addition to the offer, from which they were not subtracted.
func (c *Core) allocateShared(accept *acceptState, used resource.Resources) {
	if hasShared(used) {
		c.apply(allocator.Used{Allotment: allocator.Allotment{Framework: accept.framework.info.ID, Role: accept.role,
			Slave: accept.slave.info.ID, Resources: used.Shared()}})
	}
}

// frameworkForSlave returns the fields of a framework that a slave needs.
func frameworkForSlave(f *offer.Framework) offer.Framework {
	return offer.Framework{ID: f.ID, Name: f.Name, User: f.User, Principal: f.Principal, NoCheckpoint: f.NoCheckpoint, Capabilities: f.Capabilities}
}
