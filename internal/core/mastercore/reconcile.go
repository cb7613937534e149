package mastercore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// reconcile answers explicitly for the named tasks, or implicitly for all that the master knows of the framework.
func (c *Core) reconcile(n uint32, f *framework, cn *conn, m *message.Reconcile) {
	switch {
	case len(m.Tasks) == 0:
		c.reconcileImplicitly(n, f, cn, m.Mark)
	case len(m.Tasks) > c.cfg.MaxReconcile:
		c.queueLongQuestions(n, f, cn, m.Tasks)
	case c.answersAtOnce(cn, len(m.Tasks)):
		for _, ref := range m.Tasks {
			c.answerReconcile(n, f, ref, false)
		}
		c.flushQueries(f)
	default:
		c.postponeQuestions(n, f, cn, m.Tasks)
	}
}

func (c *Core) reconcileImplicitly(n uint32, f *framework, cn *conn, mark uint64) {
	slots := make([]uint32, 0, f.tasks.count)
	for slot := f.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if t.state != offer.Unreachable && !t.has(taskDuplicate) {
			slots = append(slots, slot)
		}
		slot = t.inOwner.next
	}
	c.keepReconcileOpen(f, cn)
	if mark != 0 {
		cn.ensureFlow().mark = mark
		c.queueFollowUp(n, f, cn.flow).slots = slots // they include all that were waiting
		return
	}
	j := &implicitJob{n, f.conn, slots}
	if len(slots) <= c.cfg.MaxReconcile && !cn.backlogged {
		j.run(c)
	} else {
		c.addJob(f, j)
	}
}

// addJob queues a long reconciliation, up to a small limit for each framework.
func (c *Core) addJob(f *framework, j job) (added bool) {
	const most = 4
	if f.jobs >= most {
		c.refuse(f, offer.ReasonLimitReached, "reconcile: the answers to "+utoa(most)+" others are in flight")
		return false
	}
	f.jobs++
	c.jobs = append(c.jobs, j)
	return true
}

// explicitJob answers a long list of tasks a part at a time.
type explicitJob struct {
	n     uint32
	conn  ConnID
	tasks []message.TaskRef
	bytes int // of all that it was given, since answered tasks share their array; zero once it is done
}

func (j *explicitJob) done() bool { return len(j.tasks) == 0 }

func (j *explicitJob) run(c *Core) bool {
	f := c.frameworks.mut(j.n)
	if f.conn != j.conn || f.state != frameworkLive {
		j.tasks, j.bytes = nil, 0
		return false
	}
	k := min(len(j.tasks), c.cfg.MaxReconcile)
	for _, ref := range j.tasks[:k] {
		c.answerReconcile(j.n, f, ref, false)
	}
	c.flushQueries(f)
	j.tasks = j.tasks[k:]
	if j.done() {
		j.tasks, j.bytes = nil, 0 // reconcileFlow keeps the job
	}
	return !j.done()
}

func (j *explicitJob) owner() uint32 { return j.n }

// implicitJob reports all tasks of a framework in batches. It skips tasks that have ended
// meanwhile.
type implicitJob struct {
	n     uint32
	conn  ConnID
	slots []uint32
}

func (j *implicitJob) run(c *Core) bool {
	f := c.frameworks.mut(j.n)
	if f.conn != j.conn || f.state != frameworkLive {
		return false
	}
	k := min(len(j.slots), c.cfg.MaxReconcile)
	for _, slot := range j.slots[:k] {
		if t := c.tasks.records.get(slot); t.framework == j.n && t.has(taskLive) {
			c.sendReconciled(f, t)
		}
	}
	j.slots = j.slots[k:]
	return len(j.slots) > 0
}

func (j *implicitJob) owner() uint32 { return j.n }

func (c *Core) sendReconciled(f *framework, t *task) {
	s := c.slaves.get(t.slave)
	if t.state == offer.Unreachable && s.state == slaveRegistered {
		return // the slave returned without it (L2) and was asked, so the slave answers
	}
	if t.state == offer.Unreachable && s.state == slaveRecovering {
		return // the slave was readmitted and has yet to register (L2); the framework asks again
	}
	if t.has(taskSuspect) && t.has(taskHolds) {
		c.sendSuspected(f, t, s)
		return
	}
	st := t.status(s.info.ID)
	st.UUID, st.Source, st.Time = offer.UUID{}, offer.SourceMaster, c.now
	// These reasons stay: they say that the task is gone for good, or that nobody asked for its kill.
	killedUnasked := st.State == offer.Killed && taskend.Of(&st) != taskend.Killed
	if t.reason != offer.ReasonLeaseExpired && !killedUnasked {
		st.Reason = offer.ReasonReconciliation
	}
	if doubt := c.readinessDoubt(t); doubt != offer.ReasonNone {
		st.Reason = doubt
	}
	st.State = t.state.ForFramework(f.info.Capabilities)
	if t.state == offer.Unreachable {
		st.UnreachableTime = s.unreachableTime()
	}
	c.sendToFramework(f, &message.Update{Status: &st})
}

// answerReconcile answers an explicit reconciliation of one task. A known task gets its state. For
// any other the slave decides: TASK_GONE if it is registered, TASK_UNREACHABLE or
// TASK_GONE_BY_OPERATOR as the slave is, and TASK_UNKNOWN if it is unknown or not named. There is
// no answer while that slave, or any slave if none is named, may still re-register, nor beyond
// Config.MaxQuestions. If a write about the slave is in flight, the query is repeated after it
// (T8). An unknown task is reported only if confirmed is set; otherwise the query waits for a
// leader check.
func (c *Core) answerReconcile(n uint32, f *framework, ref message.TaskRef, confirmed bool) {
	if slot := c.tasks.find(n, ref.Task); slot != 0 {
		c.sendReconciled(f, c.tasks.records.get(slot))
		return
	}
	st := offer.Status{TaskID: ref.Task, SlaveID: ref.Slave, State: offer.Unknown, Source: offer.SourceMaster, Reason: offer.ReasonReconciliation,
		Time: c.now}
	sn, s, known := c.slaveOf(ref.Slave)
	switch {
	case ref.Slave == "":
		if c.counts.recovering > 0 {
			return
		}
	case !known || s.state == slaveAbsent: // the answer stays TASK_UNKNOWN
	case s.busy && !s.connected(): // the write about the slave commits before the query's leader check
		// A slave that returns brings the answer, even while the leader check is held up.
		if ref.Lease > 0 || s.state == slaveUnreachable {
			c.deferReconcile(n, sn, c.slaves.mut(sn), ref)
		}
		if offer.ValidateID("task id", string(ref.Task)) == nil {
			c.queueQuery(f, taskQuery(n, f, ref))
		}
		return
	case s.state == slaveRecovering:
		c.deferReconcile(n, sn, c.slaves.mut(sn), ref)
		return
	case s.state == slaveRegistered:
		st.State = offer.Gone
		if s.journalLost { // without a message, frameworks conclude that the task never started
			st.Message = "the slave lost its journal, so the task may have run"
		}
	case s.state == slaveUnreachable:
		st.State, st.UnreachableTime = offer.Unreachable, s.since
		c.deferReconcile(n, sn, c.slaves.mut(sn), ref)
	case s.state == slaveGone:
		st.State = offer.GoneByOperator
	}
	if !confirmed && offer.ValidateID("task id", string(ref.Task)) == nil { // an invalid ID needs no check: no task has it
		c.queueQuery(f, taskQuery(n, f, ref))
		return
	}
	st.State = st.State.ForFramework(f.info.Capabilities)
	c.sendToFramework(f, &message.Update{Status: &st})
}
