package mastercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// preemptChange is an operator's change of a role's preempt mode that waits for the registry.
type preemptChange struct {
	op *registry.SetPreempt
	to answerTo
}

func (c *Core) operatePreempt(op *registry.SetPreempt, to answerTo) {
	_, bad := registry.ValidatePreempt(op, nil)
	switch {
	case bad != nil:
	case c.planner.alloc == nil && op.Mode != offer.PreemptNone:
		bad = offer.Refuse(offer.ReasonUnsupported, "preempt: this master's allocator does not support demands")
	case c.changing[op.Role]:
		bad = offer.Refuse(offer.ReasonLimitReached, "another change of role "+short(op.Role)+" is in flight")
	}
	if bad != nil {
		c.answer(to, bad)
		return
	}
	c.changing[op.Role] = true
	c.propose(&preemptChange{op, to}, op)
}

func (r *preemptChange) committed(c *Core, results []registry.Result) {
	delete(c.changing, r.op.Role)
	if results[0].Err == nil {
		next := c.role(r.op.Role)
		next.Preempt = r.op.Mode
		c.setRole(next, false)
	}
	c.answer(r.to, results[0].Err)
}

// evict kills a task because the master has decided so, and not its framework.
func (c *Core) evict(slot uint32, why *offer.Refusal, policy *offer.KillPolicy) {
	t := c.tasks.records.get(slot)
	x := c.ensurePlanInfo(slot)
	if x.evictionReason == nil { // a preemption may shorten an earlier eviction
		c.listEvicted(slot, x)
		x.evictionReason = why
	}
	c.markKilled(slot, policy)
	if s := c.slaves.get(t.slave); s.acceptsMessages() {
		c.send(s.conn, c.killOf(slot, t.framework, t.id(), policy))
	}
}

// markStopping has the planner count on the end of a task that a slave reports as being preempted.
// Otherwise a new leader would take more victims from its role than the role can spare.
func (c *Core) markStopping(slot uint32) {
	x := c.ensurePlanInfo(slot)
	c.listEvicted(slot, x)
	x.stopsBy = c.in(x.graceUnder(nil))
}

func (c *Core) listEvicted(slot uint32, x *planInfo) {
	if x.stopsBy != 0 { // it is listed already
		return
	}
	if len(c.evicted) == cap(c.evicted) {
		c.sweepEvicted()
	}
	c.evicted = append(c.evicted, evictedTask{slot, x})
}

// preemptPolicy caps a task's grace as the operator asks; nil leaves the task its own.
func (c *Core) preemptPolicy(x *planInfo) *offer.KillPolicy {
	if most := c.cfg.MaxPreemptGrace; most > 0 && most < x.grace {
		return &offer.KillPolicy{Grace: most}
	}
	return nil
}

// withoutLapsedBudget returns a reported task. One that is stopping is of no more use to its budget,
// which must not keep the cap from it: this leader has not seen the kill.
func (c *Core) withoutLapsedBudget(st *message.SlaveTask) *offer.Task {
	if st.Latest != offer.Killing || c.cfg.MaxPreemptGrace <= 0 {
		return &st.Task
	}
	t := st.Task
	t.Budget = offer.Budget{}
	return &t
}

// graceUnder returns the task's grace in a kill with a policy, which may be nil.
func (x *planInfo) graceUnder(policy *offer.KillPolicy) time.Duration {
	if policy == nil {
		return min(x.grace, maxWait)
	}
	return min(policy.Duration(), maxWait)
}

// markKilled remembers a kill, and when it ends the task. As on the slave, a later kill adds no time.
func (c *Core) markKilled(slot uint32, policy *offer.KillPolicy) {
	if !c.tasks.records.get(slot).has(taskHolds) {
		c.killing[slot] = policy
		return
	}
	c.markBudgetsStale(c.tasks.records.get(slot).slave)
	x := c.ensurePlanInfo(slot)
	leaves := c.in(x.graceUnder(policy))
	switch {
	case x.leaves == 0 || leaves <= x.leaves:
		x.leaves = leaves
	case x.evictionReason != nil: // its framework must not replace the kill that is repeated
		return
	}
	c.killing[slot] = policy
}

// ensurePlanInfo returns a task's planInfo, and creates it if the task has none.
func (c *Core) ensurePlanInfo(slot uint32) *planInfo {
	if c.planInfos[slot] == nil {
		c.planInfos[slot] = &planInfo{started: c.startOf(c.tasks.records.get(slot)), grace: offer.DefaultKillGrace}
	}
	return c.planInfos[slot]
}

// evictedTask is a task that the master has killed, or has found stopping. It has ended when its slot
// has another planInfo.
type evictedTask struct {
	slot uint32
	info *planInfo
}

func (c *Core) sweepEvicted() {
	c.evicted = slices.DeleteFunc(c.evicted, func(e evictedTask) bool { return c.planInfos[e.slot] != e.info })
}

// killOf returns the Kill for a task, with the master's reason if it has one. Slot may be zero.
func (c *Core) killOf(slot, framework uint32, id offer.TaskID, policy *offer.KillPolicy) *message.Kill {
	m := &message.Kill{Framework: c.frameworks.get(framework).info.ID, Task: id, Policy: policy}
	if x := c.planInfos[slot]; x != nil && x.evictionReason != nil {
		m.Reason, m.Message = x.evictionReason.Reason, x.evictionReason.Message
	}
	return m
}

// withEviction returns a status with the master's reason for the kill, which custom executors leave out.
func (c *Core) withEviction(slot uint32, m *message.StatusUpdate) *message.StatusUpdate {
	if m.Status.State != offer.Killed {
		return m
	}
	x := c.planInfos[slot]
	if x == nil || x.evictionReason == nil || m.Status.Reason == x.evictionReason.Reason || m.Status.Reason == offer.ReasonMaxCompletionTimeReached {
		return m
	}
	st := *m.Status
	st.Reason, st.Message = x.evictionReason.Reason, x.evictionReason.Message
	return &message.StatusUpdate{Framework: m.Framework, Status: &st, Latest: m.Latest}
}
