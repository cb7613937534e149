package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// maxPlans bounds the plans at one time, and maxPreemptUnits the units that one is made for,
	// except for a gang.
	maxPlans, maxPreemptUnits = 32, 128
	// maxPreemptLook bounds the slaves that one search for victims looks at, beyond two for each unit.
	maxPreemptLook = 256
	// preemptRetry is the least time between two searches for one demand.
	preemptRetry = time.Second
	// preemptTruce is how long a role does not preempt a role that has preempted it.
	preemptTruce = 5 * time.Minute
)

// preemption records that one role has preempted another.
type preemption struct {
	by, of string
	at     moment
}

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

// reclaimer returns the nearest role, from role upwards, that has a preempt mode.
func (c *Core) reclaimer(role string) (string, offer.PreemptMode) {
	if c.planner.reclaims > 0 {
		for _, name := range lineage(role) {
			if r, ok := c.roles.Get(name); ok && r.Preempt != offer.PreemptNone {
				return name, r.Preempt
			}
		}
	}
	return "", offer.PreemptNone
}

// lineage returns a role and those above it, the nearest first.
func lineage(role string) []string { return append([]string{role}, resource.RoleAncestors(role)...) }

func within(role, top string) bool { return role == top || resource.IsDescendant(role, top) }

// mayPreempt reports whether it is time to look for victims for a demand.
func (c *Core) mayPreempt(d *demand) bool {
	p := &c.planner
	if !d.preempts && p.reclaims == 0 || d.waiting == 0 || d.plan != nil && d.plan.kind == planPreempt || c.quotaHeld {
		return false
	}
	if !d.preempts {
		if _, mode := c.reclaimer(d.client.Role); mode == offer.PreemptNone {
			return false
		}
	}
	if until := max(d.preemptAt, d.client.owner.noPlanUntil); until > c.tick {
		p.wake(until)
		return false
	}
	return len(p.plans) < maxPlans
}

// preemptFor kills tasks to make room for a demand, if that is allowed and makes it fit. It
// reports whether the demand has a plan for what they free.
func (c *Core) preemptFor(d *demand) bool {
	p := &c.planner
	if !c.mayPreempt(d) {
		return false
	}
	before := p.work
	var h *search
	if name, mode := c.reclaimer(d.client.Role); mode != offer.PreemptNone {
		h = c.newSearch(d, name, claimGuarantee).run()
		if h == nil && mode == offer.PreemptShare {
			h = c.newSearch(d, name, claimShare).run()
		}
	}
	if h == nil && d.preempts {
		h = c.newSearch(d, d.client.Role, claimPriority).run()
	}
	if h == nil {
		// Searches cost the master at most about a fiftieth of its time, however many demands ask.
		d.preemptAt = c.in(preemptRetry + time.Duration((p.work-before)*p.demands)*time.Microsecond)
		p.wake(d.preemptAt)
		return false
	}
	d.preemptAt = c.in(preemptRetry / 10)
	if d.plan != nil {
		c.dropPlan(d.plan)
	}
	for i := range h.fit.slots {
		if other := p.slaves[h.fit.slots[i].slave].plan; other != nil {
			c.dropPlan(other)
		}
	}
	pl := &plan{demand: d, kind: planPreempt, slots: h.fit.slots, start: c.in(offerMaturity), killed: len(h.victims)}
	why := offer.Refuse(offer.ReasonContainerPreempted, fmt.Sprintf("preempted for demand %s of framework %s (%s): %s", short(string(d.id)),
		d.client.Framework, short(c.frameworks.get(d.client.owner.framework).info.Name), h.reason()))
	p.preempted = slices.DeleteFunc(p.preempted, func(x preemption) bool { return x.at+moment(preemptTruce) <= c.tick })
	for _, slot := range h.victims {
		t := c.tasks.records.get(slot)
		victim := offer.Victim{Framework: c.frameworks.get(t.framework).info.ID, Task: t.id(), Slave: c.slaves.get(t.slave).info.ID}
		if len(pl.victims) < offer.MaxStatusItems {
			pl.victims = append(pl.victims, victim)
		}
		x := preemption{d.client.Role, c.roleOf(t), c.tick}
		if x.by != x.of && !slices.Contains(p.preempted, x) {
			p.preempted = append(slices.DeleteFunc(p.preempted, func(o preemption) bool { return o.by == x.by && o.of == x.of }), x)
		}
		c.evict(slot, why, nil)
		pl.start = max(pl.start, c.in(c.terms[slot].grace))
		c.counts.preempted++
		c.note(Note{Event: "task preempted", Framework: victim.Framework, Task: victim.Task, Slave: victim.Slave, Reason: why.Reason, Text: why.Message})
	}
	c.addPlan(pl)
	if d.plan == pl {
		c.grantPlanned(pl)
		c.refreshSlaves()
	}
	return true
}

// evict kills a task on the master's own account.
func (c *Core) evict(slot uint32, why *offer.Refusal, policy *offer.KillPolicy) {
	t := c.tasks.records.get(slot)
	if c.terms[slot] == nil {
		c.terms[slot] = &terms{started: c.tick, grace: offer.DefaultKillGrace}
	}
	c.terms[slot].killed, c.killing[slot] = why, policy
	if len(c.evicted) == cap(c.evicted) {
		c.sweepEvicted()
	}
	c.evicted = append(c.evicted, evictedTask{slot, c.terms[slot]})
	if s := c.slaves.get(t.slave); s.hears() {
		c.send(s.conn, c.killOf(slot, t.framework, t.id(), policy))
	}
}

func (c *Core) sweepEvicted() {
	c.evicted = slices.DeleteFunc(c.evicted, func(e evictedTask) bool { return c.terms[e.slot] != e.terms })
}

// killOf returns the Kill for a task, with the master's reason if it has one. Slot may be zero.
func (c *Core) killOf(slot, framework uint32, id offer.TaskID, policy *offer.KillPolicy) *message.Kill {
	m := &message.Kill{Framework: c.frameworks.get(framework).info.ID, Task: id, Policy: policy}
	if x := c.terms[slot]; x != nil && x.killed != nil {
		m.Reason, m.Message = x.killed.Reason, x.killed.Message
	}
	return m
}

// withEviction returns a status with the master's reason for the kill, which slaves of older
// versions and custom executors leave out.
func (c *Core) withEviction(slot uint32, m *message.StatusUpdate) *message.StatusUpdate {
	if m.Status.State != offer.Killed {
		return m
	}
	x := c.terms[slot]
	if x == nil || x.killed == nil || m.Status.Reason == x.killed.Reason || m.Status.Reason == offer.ReasonMaxCompletionTimeReached {
		return m
	}
	st := *m.Status
	st.Reason, st.Message = x.killed.Reason, x.killed.Message
	return &message.StatusUpdate{Framework: m.Framework, Status: &st, Latest: m.Latest}
}
