package mastercore

import (
	"slices"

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
	c.ensurePlanInfo(slot).evictionReason, c.killing[slot] = why, policy
	if len(c.evicted) == cap(c.evicted) {
		c.sweepEvicted()
	}
	c.evicted = append(c.evicted, evictedTask{slot, c.planInfos[slot]})
	if s := c.slaves.get(t.slave); s.acceptsMessages() {
		c.send(s.conn, c.killOf(slot, t.framework, t.id(), policy))
	}
}

// ensurePlanInfo returns a task's planInfo, and creates it if the task has none.
func (c *Core) ensurePlanInfo(slot uint32) *planInfo {
	if c.planInfos[slot] == nil {
		c.planInfos[slot] = &planInfo{started: c.startOf(c.tasks.records.get(slot)), grace: offer.DefaultKillGrace}
	}
	return c.planInfos[slot]
}

// evictedTask is a task that the master has killed. It has ended when its slot has another
// planInfo.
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

// withEviction returns a status with the master's reason for the kill, which slaves of older
// versions and custom executors leave out.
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
