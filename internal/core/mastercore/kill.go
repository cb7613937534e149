package mastercore

import (
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// killTask carries out a framework's kill.
func (c *Core) killTask(n uint32, f *framework, m *message.KillTask) {
	slot := c.tasks.find(n, m.Task)
	if slot == 0 {
		c.killUnknown(n, f, m)
		return
	}
	t := c.tasks.records.get(slot)
	s := c.slaves.mut(t.slave)
	if t.has(taskLeaseExpired) || t.latest.Terminal() && !s.acceptsMessages() { // the slave might return without it and report it as never launched
		if f.conn != 0 && (t.state.Terminal() || t.state == offer.Unreachable) { // otherwise the slave has the update, and reporting it running would cause another kill
			c.sendReconciled(f, t)
		}
		return
	}
	if f.onHold {
		c.withholdKill(n, f, m)
		return
	}
	policy := m.Policy
	keepsRoom := policy != nil && policy.KeepRoom
	if x := c.planInfos[slot]; x != nil {
		x.keepsRoom = keepsRoom
	}
	if keepsRoom || withinBudget(m) {
		policy = plainPolicy(policy)
	}
	if withinBudget(m) && c.holdKill(slot, policy) {
		return
	}
	c.sendKill(slot, policy)
}

// shutdownExecutor carries out a framework's shutdown of an executor.
func (c *Core) shutdownExecutor(n uint32, f *framework, m *message.ShutdownExecutor) {
	switch _, s, ok := c.slaveOf(m.Slave); {
	case !ok || !s.acceptsMessages():
		c.refuse(f, offer.ReasonSlaveDisconnected, "executor "+short(string(m.Executor))+": slave "+short(string(m.Slave))+" is not connected")
	case f.onHold:
		c.withholdShutdown(n, s, m)
	default:
		c.send(s.conn, &message.ExecutorShutdown{Framework: f.info.ID, Executor: m.Executor})
	}
}

// killUnknown handles a kill of an unknown task. If its slave is recovering or unreachable, the
// kill is deferred. A recovering slave answers when it returns; in all other cases the kill is
// answered as a reconciliation.
func (c *Core) killUnknown(n uint32, f *framework, m *message.KillTask) {
	_, s, ok := c.slaveOf(m.Slave)
	mayRun := ok && s.mayReturn() && offer.ValidateID("task id", string(m.Task)) == nil
	switch {
	case mayRun && f.onHold:
		c.withholdKill(n, f, m)
	case mayRun && !withinBudget(m): // one within a budget cannot be judged yet; the session repeats it when the task runs
		policy := m.Policy
		if policy != nil && policy.KeepRoom {
			policy = plainPolicy(policy)
		}
		if !c.deferQuery(s, deferredQuery{framework: n, task: m.Task, kill: true}, policy) {
			c.refuse(f, offer.ReasonLimitReached, "kill "+short(string(m.Task))+": too many messages wait for slave "+string(s.info.ID)+" to come back")
			return
		}
		if s.state == slaveRecovering {
			return
		}
	}
	if f.conn == 0 { // a resume passes on the kills of a framework that has left
		return
	}
	c.answerReconcile(n, f, message.TaskRef{Task: m.Task, Slave: m.Slave}, false)
	c.flushQueries(f)
}

// sendKill passes a framework's kill on, and remembers it as long as the task lives: it may be lost
// with the slave's connection, or the slave may be away.
func (c *Core) sendKill(slot uint32, policy *offer.KillPolicy) {
	c.markKilled(slot, policy)
	t := c.tasks.records.get(slot)
	if s := c.slaves.get(t.slave); s.acceptsMessages() {
		c.send(s.conn, &message.Kill{Framework: c.frameworks.get(t.framework).info.ID, Task: t.id(), Policy: policy})
	}
}

// endGraceBySignal repeats a task's kill without a grace if its framework sends it SIGKILL. The planner
// must learn that the task leaves now.
func (c *Core) endGraceBySignal(n uint32, m *message.ToExecutor) {
	const sigkill = 9
	if m.Signal.Number != sigkill {
		return
	}
	slot := c.tasks.find(n, m.Task)
	if _, killed := c.killing[slot]; killed {
		c.sendKill(slot, &offer.KillPolicy{Grace: -1})
	}
}

// killByOperator kills one task. Its framework sees TASK_KILLED and may start a replacement.
func (c *Core) killByOperator(principal string, m *message.Operate) *offer.Refusal {
	var slot uint32
	if n, _, ok := c.frameworkOf(m.Framework); ok {
		slot = c.tasks.find(n, m.Task)
	}
	if slot == 0 {
		return offer.Refuse(offer.ReasonUnknownID, "task "+short(string(m.Task))+" of framework "+short(string(m.Framework))+": is not running")
	}
	t := c.tasks.records.get(slot)
	s := c.slaves.get(t.slave)
	switch {
	case t.latest.Terminal():
		return nil
	case !s.acceptsMessages() || !t.has(taskHolds) || t.has(taskLeaseExpired):
		return offer.Refuse(offer.ReasonSlaveDisconnected, "task "+short(string(m.Task))+": its slave "+string(s.info.ID)+" is not connected")
	}
	if _, killed := c.killing[slot]; killed {
		return nil
	}
	killer := "an operator"
	if principal != "" {
		killer = short(principal)
	}
	text := phrase.KilledBy.String() + killer
	c.evict(slot, offer.Refuse(offer.ReasonNone, text), nil)
	c.note(Note{Event: "task killed", Framework: m.Framework, Task: m.Task, Slave: s.info.ID, Text: text})
	return nil
}

// queueRepeatKill queues a kill that was requested earlier, because the slave may have missed it.
func (c *Core) queueRepeatKill(slot uint32, b *registrationDiff) {
	if policy, asked := c.killing[slot]; asked {
		t := c.tasks.records.get(slot)
		if t.has(taskDuplicate) && c.restored.active() { // it may be the one with the newer data
			return
		}
		if x := c.planInfos[slot]; x != nil && x.leaves != 0 && x.leaves < c.tick { // it has missed it
			x.leaves = c.in(x.graceUnder(policy))
		}
		b.kill = append(b.kill, pendingKill{t.framework, t.id(), policy})
	}
}

// resendKills sends the repeated kills and those that were deferred for unknown tasks. The slave
// answers for tasks that it does not have.
func (c *Core) resendKills(s *slave, b *registrationDiff) {
	var list []pendingKill
	answered := map[deferredQuery]bool{}
	if s.extra != nil {
		for _, q := range s.extra.queries {
			if !q.kill {
				continue
			}
			k := pendingKill{q.framework, q.task, s.extra.killPolicies[q]}
			if slot := c.findOn(k.framework, k.task, b.n); slot != 0 {
				c.markKilled(slot, k.policy)
			} else {
				answered[deferredQuery{framework: q.framework, task: q.task}] = true
			}
			list = append(list, k)
		}
	}
	if len(list) > 0 {
		c.dropDeferred(s, func(q deferredQuery) bool {
			return q.kill || answered[deferredQuery{framework: q.framework, task: q.task}]
		})
	}
	for _, k := range append(list, b.kill...) {
		slot := c.findOn(k.framework, k.task, b.n)
		if slot != 0 {
			c.withholdKilled(c.tasks.records.get(slot))
		}
		c.send(s.conn, c.killOf(slot, k.framework, k.task, k.policy))
	}
}
