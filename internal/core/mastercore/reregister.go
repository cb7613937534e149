package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// reregistration collects the parts of a slave's SlaveReregister.
type reregistration struct {
	conn      ConnID
	info      offer.Slave
	owner     registry.Key
	next      uint32 // the expected part number
	bytes     int    // estimated size so far
	tasks     []message.SlaveTask
	executors []message.SlaveExecutor
	draining  *offer.Drain
	program   *message.Program

	journalLost bool
	condition   message.Condition
}

func (c *Core) slaveReregister(id ConnID, cn *conn, m *message.SlaveReregister) {
	data := cn.rereg
	if m.Part == 0 {
		data = &reregistration{conn: id, info: m.Slave, owner: ownerOf(m.Proof), draining: m.Draining, program: m.Program,
			journalLost: m.JournalLost, condition: m.Condition}
		cn.rereg = data
	}
	if data == nil || m.Part != data.next || int(m.Part) >= c.cfg.MaxParts {
		c.refuseSlave(id, offer.ReasonMalformed, fmt.Sprintf("part %d of a registration is out of order", m.Part), false)
		return
	}
	data.next++
	if len(data.tasks)+len(m.Tasks) > c.cfg.MaxSlaveTasks || len(data.executors)+len(m.Executors) > c.cfg.MaxSlaveTasks {
		c.refuseSlave(id, offer.ReasonTooLarge, fmt.Sprintf("more than %d tasks or executors", c.cfg.MaxSlaveTasks), false)
		return
	}
	for i := range m.Tasks {
		t := &m.Tasks[i]
		data.bytes += offercheck.SizeOfTask(&t.Task) + len(t.Status.Message) + len(t.Status.Data)
	}
	for i := range m.Executors {
		data.bytes += offercheck.SizeOfExecutor(&m.Executors[i].Executor)
	}
	if data.bytes > c.cfg.MaxPartBytes {
		c.refuseSlave(id, offer.ReasonTooLarge, fmt.Sprintf("a registration of more than %d bytes", c.cfg.MaxPartBytes), false)
		return
	}
	if m.Part == 0 && m.Last {
		data.tasks, data.executors = m.Tasks, m.Executors
	} else {
		data.tasks = append(data.tasks, m.Tasks...)
		data.executors = append(data.executors, m.Executors...)
	}
	if !m.Last {
		return
	}
	cn.rereg = nil
	if bad := validateReregistration(data); bad != nil {
		c.refuseSlave(id, bad.Reason, bad.Message, false)
		return
	}
	cn.pending, cn.wants = true, connSlave
	c.reregister(data)
}

func validateReregistration(d *reregistration) *offer.Refusal {
	if bad := registry.ValidateSlave(&d.info); bad != nil {
		return bad
	}
	invalid := func(err error) *offer.Refusal { return offer.Refuse(offer.ReasonInvalidField, err.Error()) }
	for i := range d.tasks {
		t := &d.tasks[i]
		if err := offer.ValidateID("task", string(t.Task.ID)); err != nil {
			return invalid(err)
		}
		if err := t.Task.Resources.Validate(resource.Limits{}); err != nil {
			return invalid(fmt.Errorf("task %s: %w", t.Task.ID, err))
		}
		if err := resource.ValidateRole(t.Role); err != nil {
			return invalid(fmt.Errorf("task %s: %w", t.Task.ID, err))
		}
		if !isSlaveState(t.Latest) || !isSlaveState(t.Status.State) {
			return invalid(fmt.Errorf("task %s: state %v or %v is not one that a slave reports", t.Task.ID, t.Latest, t.Status.State))
		}
		if len(t.Task.Labels) > 1<<16 || len(t.Task.Name) > 1<<16 {
			return invalid(fmt.Errorf("task %s: name or labels are too long", t.Task.ID))
		}
	}
	for i := range d.executors {
		e := &d.executors[i]
		if err := offer.ValidateID("executor", string(e.Executor.ID)); err != nil {
			return invalid(err)
		}
		if err := e.Executor.Resources.Validate(resource.Limits{}); err != nil {
			return invalid(fmt.Errorf("executor %s: %w", e.Executor.ID, err))
		}
		if err := resource.ValidateRole(e.Role); err != nil {
			return invalid(fmt.Errorf("executor %s: %w", e.Executor.ID, err))
		}
	}
	return nil
}

// reregister handles a complete re-registration. It refuses the slave, defers it while a write is
// in flight, updates the registry first, or registers it at once.
func (c *Core) reregister(d *reregistration) {
	if c.conns[d.conn] == nil {
		return // the slave will retry
	}
	n, s, ok := c.slaveOf(d.info.ID)
	if !ok {
		c.adoptSlave(d)
		return
	}
	if s.owner != (registry.Key{}) && s.owner != d.owner {
		c.refuseSlave(d.conn, offer.ReasonPrincipalChanged, "slave "+string(d.info.ID)+": was admitted with other credentials", false)
		return
	}
	if s.busy || s.extra != nil && s.extra.call != nil {
		s.ensureExtra().waiting = d // the latest attempt counts
		return
	}
	if s.state == slaveGone {
		c.refuseSlave(d.conn, offer.ReasonSlaveGone, "slave "+string(d.info.ID)+" was marked gone", true)
		return
	}
	if s.state != slaveAbsent {
		if bad, final := c.checkIDConflict(s, d); bad != "" {
			c.refuseSlave(d.conn, offer.ReasonSlaveConflict, bad, final && !c.restored.active())
			return
		}
	}
	switch {
	case s.state == slaveAbsent || s.state == slaveUnreachable:
		s.busy = true
		c.propose(&readmission{n, d}, &registry.MarkReachable{Slave: d.info, Owner: d.owner})
	case !sameSlave(&s.info, &d.info) || s.owner != d.owner:
		s.busy = true
		c.propose(&readmission{n, d}, &registry.UpdateSlave{Slave: d.info, Owner: d.owner})
	default:
		c.register(n, s, d)
	}
}

// checkIDConflict returns why the slave cannot have its ID, or "". A different hostname is final. A
// different address is not: a machine may return under a new address before its old connection is
// seen to end (S5).
func (c *Core) checkIDConflict(s *slave, d *reregistration) (bad string, final bool) {
	if s.info.Hostname != d.info.Hostname {
		return fmt.Sprintf("slave %s belongs to host %s, not %s", s.info.ID, short(s.info.Hostname), short(d.info.Hostname)), true
	}
	if s.connected() && s.conn != d.conn && s.info.Address != d.info.Address && !c.probeHolder(s) {
		return fmt.Sprintf("slave %s is connected from %s, not %s", s.info.ID, short(s.info.Address), short(d.info.Address)), false
	}
	return "", false
}

// holderProbeTimeout is how long a connected slave has to answer when another claims its ID.
const holderProbeTimeout = 5 * time.Second

// probeHolder pings a slave whose ID is contested, and reports whether holderProbeTimeout has
// passed without an answer.
func (c *Core) probeHolder(s *slave) bool {
	more := s.ensureExtra()
	if more.probeDeadline == 0 {
		more.probeDeadline = c.in(holderProbeTimeout)
		c.ping(s)
	}
	return c.tick >= more.probeDeadline
}

// endProbe cancels the probe that probeHolder started.
func (s *slave) endProbe() {
	if s.extra != nil {
		s.extra.probeDeadline = 0
	}
}

// sameSlave reports whether the registry's record is still accurate. It ignores reservations and
// volumes, which the slave stores.
func sameSlave(a, b *offer.Slave) bool {
	return a.Hostname == b.Hostname && a.Address == b.Address && a.Version == b.Version && a.Domain == b.Domain &&
		a.Ephemeral == b.Ephemeral && slices.EqualFunc(a.Attributes, b.Attributes, sameAttribute) &&
		(a.Resources.Equal(b.Resources) || a.Resources.Unstacked().Equal(b.Resources.Unstacked()))
}

func sameAttribute(a, b offer.Attribute) bool {
	return a.Name == b.Name && a.Text == b.Text && a.Ranges.Equal(b.Ranges) && (a.Scalar == nil) == (b.Scalar == nil) &&
		(a.Scalar == nil || *a.Scalar == *b.Scalar)
}

type readmission struct {
	n uint32
	d *reregistration
}

func (r *readmission) committed(c *Core, results []registry.Result) {
	s := c.slaves.mut(r.n)
	s.busy = false
	defer c.resumeSlave(r.n)
	d := r.d
	if s.extra != nil && s.extra.waiting != nil {
		d, s.extra.waiting = s.extra.waiting, nil
	}
	if bad := results[0].Err; bad != nil {
		c.refuseSlave(d.conn, bad.Reason, bad.Message, bad.Reason == offer.ReasonSlaveGone)
		return
	}
	if s.state == slaveAbsent {
		*s = slave{info: r.d.info, extra: s.extra}
	}
	if s.owner == (registry.Key{}) {
		s.owner = r.d.owner
	}
	was := s.state
	s.info.Address, s.info.Hostname, s.info.Version = r.d.info.Address, r.d.info.Hostname, r.d.info.Version
	s.info.Attributes, s.info.Domain = r.d.info.Attributes, r.d.info.Domain
	s.info.Ephemeral = r.d.info.Ephemeral
	c.slaveList.touch(s)
	if c.conns[d.conn] == nil {
		if was == slaveAbsent || was == slaveUnreachable {
			c.awaitSlave(r.n, s) // it disconnected before the commit
		}
		return
	}
	if d != r.d {
		if was == slaveAbsent || was == slaveUnreachable {
			c.awaitSlave(r.n, s)
		}
		c.reregister(d)
		return
	}
	c.register(r.n, s, d)
}

// register accepts a slave with the tasks and executors that it reports, and reconciles them with
// the master's records.
func (c *Core) register(n uint32, s *slave, d *reregistration) {
	cn := c.conns[d.conn]
	if cn.kind == connFramework || cn.kind == connSlave && cn.of != n && c.slaves.mut(cn.of).conn == d.conn {
		c.refuseSlave(d.conn, offer.ReasonMalformed, "the connection is another slave's", false)
		if s.state == slaveAbsent || s.state == slaveUnreachable {
			c.awaitSlave(n, s)
		}
		return
	}
	if s.conn != 0 && s.conn != d.conn {
		c.emit(Close{s.conn, offer.Refuse(offer.ReasonSlaveConflict, "the slave has a newer connection")})
	}
	fresh := s.state == slaveAbsent
	b := &registrationDiff{n: n, wasUnreachable: fresh || s.state == slaveUnreachable}
	// A repeated attempt may be older than what was launched on the same connection since the first.
	again := s.state == slaveRegistered && s.conn == d.conn
	c.rescindSlave(s)
	c.forgetAllocation(s)
	if again && !s.reregisterPending {
		d.info.Resources = s.info.Resources // it may predate an operation, too
	}
	if sameSlave(&s.info, &d.info) { // share the registry's copy, and do not retain the message
		if s.info.Resources.Equal(d.info.Resources) {
			d.info.Resources = s.info.Resources
		}
		s.info.Resources = d.info.Resources
	} else {
		s.info = d.info
	}
	s.conn, s.misses, s.reregisterPending, s.renewal = d.conn, 0, false, 0
	if !cn.backlogged {
		s.backlogSince = 0
	}
	s.program, s.journalLost = boundedProgram(d.program), d.journalLost
	s.setCondition(d.condition)
	c.setSlaveProblems(s, nil) // a Pong follows if it has any
	c.applyLending(n, s, nil)  // likewise
	s.registered.add(c.tick, !fresh)
	c.setState(s, slaveRegistered)
	cn.kind, cn.of, cn.pending = connSlave, n, false
	c.setSlaveTimer(n, s, c.in(c.pingInterval()))
	c.slaveReturned(s)
	c.trackVolumes(s)
	s.endProbe()

	former := s.orphans
	s.orphans = nil
	for slot := s.tasks.head; slot != 0; slot = c.tasks.records.get(slot).inSlave.next {
		c.tasks.records.mut(slot).flags &^= taskReported
	}
	for i := range d.tasks {
		c.mergeTask(s, &d.tasks[i], b)
	}
	if !again {
		s.executors = nil
		s.operations = nil // the slave reports those that it received
	}
	c.mergeExecutors(s, d.executors, b)
	missing := c.missingTasks(s, b)
	if again {
		missing = append(missing, b.keepMissingOrphans(s, former)...)
	}
	used := c.usedOn(s)
	c.joinAllocator(s, used)
	if !fresh {
		c.note(Note{Event: "slave registered", Slave: s.info.ID})
	}
	c.sendRegistered(s, missing)
	for _, id := range b.shutdown {
		c.shutDownUnknown(s, id)
	}
	c.resendKills(s, b)
	c.servicesRegistered(n, s)
	if !sameDrain(s.wantedDrain(), d.draining) {
		c.beginDrain(n, s)
	}
	for _, slot := range b.returned {
		if x := c.planInfos[slot]; x != nil && b.wasUnreachable {
			x.returnedAt = c.tick
		}
		c.sendTaskReturned(slot, s)
	}
	c.answerDeferred(s)
	c.markLeasesRenewed(n, s) // give it a full lease to renew
	c.checkDrained(n, s)
}

// sendRegistered sends SlaveRegistered with the tasks to reconcile, in several messages if they
// exceed a frame.
func (c *Core) sendRegistered(s *slave, missing []message.TaskRef) {
	if len(missing) == 0 {
		c.send(s.conn, &message.SlaveRegistered{ID: s.info.ID, PingLimit: c.pingLimit(), Lending: s.asksToLend()})
	}
	for part := range splitBySize(missing, c.cfg.MaxLaunchBytes, message.SizeOfTaskRef) {
		c.send(s.conn, &message.SlaveRegistered{ID: s.info.ID, Reconcile: part, PingLimit: c.pingLimit(), Lending: s.asksToLend()})
	}
}

// registrationDiff collects the actions that a registration requires.
type registrationDiff struct {
	n        uint32
	shutdown []offer.FrameworkID              // removed frameworks that still run something there
	kill     []pendingKill                    // tasks that are to end
	returned []uint32                         // tasks that were unreachable
	orphans  map[orphanKey]bool               // the keys of slave.orphans; never ranged over
	expired  map[uint32]map[offer.TaskID]bool // of the slave, by framework; never ranged over

	// wasUnreachable is set if frameworks may have given up the slave's tasks. A leader that was
	// elected meanwhile has no records of them, and must announce them all the same.
	wasUnreachable bool
}

// hadExpired reports whether a reported task already ended here by lease expiry, and its slave's
// final status was absorbed. The slave has since crashed and lost the acknowledgement.
func (b *registrationDiff) hadExpired(c *Core, fn uint32, t *message.SlaveTask) bool {
	if t.Task.Lease == 0 || !t.Latest.Terminal() {
		return false
	}
	if b.expired[fn] == nil {
		found := map[offer.TaskID]bool{}
		for _, id := range c.expiredTasksOn(b.n, c.frameworks.get(fn)) {
			found[id] = true
		}
		if b.expired == nil {
			b.expired = map[uint32]map[offer.TaskID]bool{}
		}
		b.expired[fn] = found
	}
	return b.expired[fn][t.Task.ID]
}

// mergeTask merges one reported task into the master's records. A second task with a live task's ID
// becomes a duplicate and is killed.
func (c *Core) mergeTask(s *slave, st *message.SlaveTask, b *registrationDiff) {
	fn, f, ok := c.frameworkOf(st.Framework)
	if !ok {
		if !slices.Contains(b.shutdown, st.Framework) {
			b.shutdown = append(b.shutdown, st.Framework)
		}
		if !st.Latest.Terminal() {
			b.addOrphan(s, orphanKey{framework: st.Framework, task: st.Task.ID}, st.Role, st.Task.Resources)
		}
		return
	}
	slot := c.findOn(fn, st.Task.ID, b.n)
	unknown := slot == 0
	if unknown {
		var exec offer.ExecutorID
		if st.Task.Executor != nil {
			exec = st.Task.Executor.ID
		} else {
			exec = st.Status.ExecutorID
		}
		second := c.tasks.find(fn, st.Task.ID) != 0
		slot = c.tasks.pack(fn, b.n, st.Role, &st.Task, exec)
		c.tasks.push(&s.tasks, bySlave, slot)
		c.tasks.push(&f.tasks, byOwner, slot)
		if offercheck.ValidateScheduling(&st.Task) == nil {
			c.recordPlanInfo(slot, c.withoutLapsedBudget(st), st.Task.Gang, st.Elapsed)
		}
		if st.Latest == offer.Killing && st.Status.Reason == offer.ReasonContainerPreempted {
			c.markStopping(slot)
		}
		t := c.tasks.records.mut(slot)
		t.flags |= taskLive
		if second {
			t.flags |= taskDuplicate
			c.killing[slot] = nil
		} else {
			c.tasks.addToIndex(slot)
		}
		if b.hadExpired(c, fn, st) {
			c.setByMaster(t, offer.Gone, offer.ReasonLeaseExpired, "its lease of "+t.leaseTime().String()+" was not renewed")
			t.flags |= taskLeaseExpired
		}
	}
	t := c.tasks.records.mut(slot)
	if t.has(taskSuspect) && s.condition != message.Hung || t.state == offer.Unreachable || unknown && b.wasUnreachable && !t.has(taskLeaseExpired) {
		t.flags &^= taskSuspect
		b.returned = append(b.returned, slot)
	} else if unknown && !t.has(taskDuplicate) && !st.Status.State.Terminal() { // the slave resends an end
		c.reportLateTask(fn, f, slot)
	}
	t.flags |= taskReported
	if t.has(taskLeaseExpired) {
		t.latest, c.killing[slot] = st.Latest, &offer.KillPolicy{Grace: -1} // it should end by itself, but make sure
	} else if st.Status.TaskID != "" {
		t.setStatus(&st.Status, st.Latest)
	} else {
		t.state, t.latest = offer.Staging, st.Latest
	}
	c.addServiceInstance(slot, &st.Task, st.Service)
	if !t.latest.Terminal() {
		c.setUsingResources(t, true)
		c.queueRepeatKill(slot, b)
	}
}

func (c *Core) mergeExecutors(s *slave, list []message.SlaveExecutor, b *registrationDiff) {
	for i := range list {
		e := &list[i]
		fn, _, ok := c.frameworkOf(e.Framework)
		if !ok {
			if !slices.Contains(b.shutdown, e.Framework) {
				b.shutdown = append(b.shutdown, e.Framework)
			}
			b.addOrphan(s, orphanKey{framework: e.Framework, executor: e.Executor.ID}, e.Role, e.Executor.Resources)
			continue
		}
		if s.executor(fn, e.Executor.ID) == nil {
			s.addExecutor(executor{framework: fn, id: e.Executor.ID, role: e.Role, resources: e.Executor.Resources})
		}
	}
}

// missingTasks returns the tasks that the master has on the slave but that the slave did not
// report; the slave is asked about each. Terminal ones were acknowledged, and are finished here.
func (c *Core) missingTasks(s *slave, b *registrationDiff) (missing []message.TaskRef) {
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.mut(slot)
		next := t.inSlave.next
		switch {
		case t.has(taskReported):
		case t.latest.Terminal():
			c.finishTask(slot)
		default:
			if t.state != offer.Unreachable {
				c.setUsingResources(t, true)
			}
			missing = append(missing, message.TaskRef{Framework: c.frameworks.mut(t.framework).info.ID, Task: t.id(), Slave: s.info.ID})
			c.queueRepeatKill(slot, b)
		}
		slot = next
	}
	return missing
}

// usedOn sums the resources of a slave's tasks, executors and orphans by framework and role, in
// order of first appearance.
func (c *Core) usedOn(s *slave) (used []allocator.Allotment) {
	add := func(id offer.FrameworkID, role string, r resource.Resources) {
		if r = s.firm(r); len(r) == 0 {
			return
		}
		for i := range used {
			if u := &used[i]; u.Framework == id && u.Role == role {
				u.Resources = u.Resources.Add(r)
				return
			}
		}
		used = append(used, allocator.Allotment{Framework: id, Role: role, Slave: s.info.ID, Resources: r})
	}
	var room [usageGroupWindow]usageGroup
	for _, a := range appendUsageGroups(room[:0], &c.tasks.records, s.tasks.head) {
		r, n := c.tasks.resources.of(a.resources), a.times
		if all, ok := r.Times(n); ok {
			r, n = all, 1
		}
		for range n {
			add(c.frameworks.get(a.framework).info.ID, c.tasks.roles.entries.get(a.role).key, r)
		}
	}
	for i := range s.executors {
		e := &s.executors[i]
		if len(e.resources) > 0 {
			add(c.frameworks.get(e.framework).info.ID, e.role, e.resources)
		}
	}
	for i := range s.orphans {
		if r := &s.orphans[i]; len(r.resources) > 0 {
			add(r.framework, r.role, r.resources)
		}
	}
	return used
}

// A usageGroup counts a slave's tasks that have the same framework, role and resources.
type usageGroup struct {
	framework, role, resources uint32
	times                      int64
}

// usageGroupWindow is how many recent groups are searched for a match.
const usageGroupWindow = 16

// appendUsageGroups groups the resources of the task list that starts at head. Most tasks are
// alike, so each group can be multiplied instead of summed.
func appendUsageGroups(out []usageGroup, records *pages[task], head uint32) []usageGroup {
	for slot := head; slot != 0; {
		t := records.get(slot)
		slot = t.inSlave.next
		if !t.has(taskHolds) || t.resources == 0 {
			continue
		}
		last := out[max(len(out)-usageGroupWindow, 0):]
		i := slices.IndexFunc(last, func(a usageGroup) bool {
			return a.framework == t.framework && a.role == t.role && a.resources == t.resources
		})
		if i < 0 {
			out = append(out, usageGroup{t.framework, t.role, t.resources, 1})
		} else {
			last[i].times++
		}
	}
	return out
}

func (c *Core) roleOf(t *task) string { return c.tasks.roles.entries.get(t.role).key }

// joinAllocator makes a registered slave known to the allocator. One that claims to use more than
// it has gets no offers until it fits.
func (c *Core) joinAllocator(s *slave, used []allocator.Allotment) {
	var sum resource.Resources
	for i := range used {
		sum = sum.Add(used[i].Resources)
	}
	s.overcommitted = !s.info.Resources.Contains(sum)
	if s.overcommitted {
		c.note(Note{Event: "slave overcommitted", Slave: s.info.ID, Reason: offer.ReasonInsufficient, Text: sum.String()})
	}
	s.allocated, s.busyPorts = true, nil
	s.maintenance = c.maintenance.index.find(&s.info)
	c.apply(allocator.SlaveAdded{Slave: s.info, Used: used, Inactive: s.withheld() || s.backlogged() || !s.takesWork()})
	c.announceMaintenance(s)
}

func sameDrain(a, b *offer.Drain) bool {
	return (a == nil) == (b == nil) && (a == nil || a.MaxGrace == b.MaxGrace && a.MarkGone == b.MarkGone) // the deadline is the master's alone
}
