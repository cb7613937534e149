package launchercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
)

// unitsBySubmission returns all units, the oldest first.
func (c *Core) unitsBySubmission() []*unit {
	list := make([]*unit, 0, len(c.tasks))
	for _, m := range c.tasks {
		if u := m.unit; m == u.members[0] {
			list = append(list, u)
		}
	}
	slices.SortFunc(list, func(a, b *unit) int {
		if a.seq < b.seq {
			return -1
		}
		return 1
	})
	return list
}

// checkIDFree refuses an ID that is in use.
func (c *Core) checkIDFree(id string) *offer.Refusal {
	if c.groups[id] != nil || c.tasks[offer.TaskID(id)] != nil {
		return offer.Refuse(offer.ReasonDuplicateID, fmt.Sprintf("launcher: id %s: is in use", fielderr.Quote(id)))
	}
	return nil
}

// checkCapacity refuses n more tasks if they exceed Config.MaxTasks.
func (c *Core) checkCapacity(n int) *offer.Refusal {
	if len(c.tasks)+n > c.cfg.MaxTasks {
		return refuseIfFull(&c.cfg, n)
	}
	return nil
}

func (c *Core) submit(ev Submitted) {
	c.restore(Restored{Task: &ev.Task, ChecksFields: ev.ChecksFields}, taskcheck.New)
}

func (c *Core) submitGroup(ev SubmittedGroup) {
	c.restore(Restored{Group: &ev.Group, ChecksFields: ev.ChecksFields}, taskcheck.New)
}

// admitTask makes the unit of a task, or refuses it.
func (c *Core) admitTask(t *core.Task, template uint64, scope taskcheck.Scope) (*unit, *offer.Refusal) {
	if err := cmp.Or(c.validateOnce(t, template, scope), validateSize(t, "Task")); err != nil {
		return nil, refusal(err)
	}
	if r := cmp.Or(c.checkIDFree(string(t.Task.ID)), c.checkCapacity(1), c.checkNotWiping(t)); r != nil {
		return nil, r
	}
	return c.newUnit(string(t.Task.ID), false, []*core.Task{t}, t.Priority, t.Backoff, t.Retry), nil
}

// validateOnce is validateTask, which it spares a task whose template has passed recently.
func (c *Core) validateOnce(t *core.Task, template uint64, scope taskcheck.Scope) error {
	valid := &c.validTemplates[template%uint64(len(c.validTemplates))]
	validID := len(t.Task.ID) <= core.MaxTaskID && offer.ValidateID("id", string(t.Task.ID)) == nil
	if template != 0 && *valid == template && validID {
		return nil
	}
	err := validateTask(t, "Task", c.cfg, c.rules, scope)
	if err == nil && template != 0 {
		*valid = template
	}
	return err
}

// admitGroup makes the unit of a group, or refuses it.
func (c *Core) admitGroup(g *core.Group, scope taskcheck.Scope) (*unit, *offer.Refusal) {
	if err := validateGroup(g, c.cfg, c.rules, scope); err != nil {
		return nil, refusal(err)
	}
	r := c.checkIDFree(g.ID)
	for i := 0; i < len(g.Tasks) && r == nil; i++ {
		r = c.checkIDFree(string(g.Tasks[i].Task.ID))
	}
	if r = cmp.Or(r, c.checkCapacity(len(g.Tasks))); r != nil {
		return nil, r
	}
	tasks := make([]*core.Task, len(g.Tasks))
	for i := range tasks {
		tasks[i] = new(g.Tasks[i])
	}
	u := c.newUnit(g.ID, true, tasks, g.Priority, g.Backoff, g.Retry)
	u.preempt, u.endWithFirst = g.Preempt, g.EndWithFirst
	return u, nil
}

// restore admits a task or a group with its history. A new submission is the case without any.
// It returns nil after a refusal.
func (c *Core) restore(ev Restored, scope taskcheck.Scope) *unit {
	var u *unit
	r := c.checkPlaces(ev)
	switch {
	case r != nil:
	case ev.Task != nil:
		u, r = c.admitTask(ev.Task, ev.Template, scope)
	default:
		u, r = c.admitGroup(ev.Group, scope)
	}
	if r != nil {
		c.refuse(r)
		return nil
	}
	u.attempt, u.failures, u.losses = max(u.attempt, ev.Attempts), ev.Failures, ev.Losses
	c.restoreMemory(u, ev.MemoryRetries)
	u.gated, u.wrap = ev.Gated, ev.Wrap
	u.appendsRetries = ev.AppendsRetries
	u.checksFields = ev.ChecksFields
	u.mayShareSlot = ev.MayShareSlot
	c.setSeniority(u, ev.Seniority)
	if warmcall.IsSuspect(&u.first.task.Task) {
		c.markCrashSuspect(u)
	}
	if len(ev.At) > 0 {
		u.unsure = ev.Unsure
		c.resume(u, ev.At, offer.Staging)
		return u
	}
	c.lookUpVolumes(&u.first)
	c.inheritLineage(u)
	c.restoreRefusals(u)
	c.preferOthers(u, ev.Avoid)
	until := c.backoffUntil(u)
	if u.gated {
		until = c.sharedBackoffUntil(u)
	}
	if ev.NotBefore.After(until) {
		until = ev.NotBefore
		if latest := c.now.Add(u.retry.Max); until.After(latest) { // it was set by another clock
			until = latest
		}
	}
	c.enqueue(u, until, "those before it have failed")
	return u
}

func (c *Core) checkPlaces(ev Restored) *offer.Refusal {
	members := 1
	switch {
	case ev.Task == nil && ev.Group == nil:
		return invalidField("Restored.Task", nil, "must be set, or Group")
	case ev.Task == nil:
		members = len(ev.Group.Tasks)
	}
	if len(ev.At) > 0 && len(ev.At) != members {
		return invalidField("Restored.At", fmt.Sprintf("of %d", len(ev.At)), fmt.Sprintf("must have 0 or %d places", members))
	}
	for i := range ev.At {
		if err := validatePlaced(&ev.At[i]); err != nil {
			return refusal(err)
		}
		if r := c.checkAttemptFree(ev.At[i].Task); r != nil {
			return r
		}
	}
	return nil
}

func (c *Core) checkAttemptFree(id offer.TaskID) *offer.Refusal {
	if c.liveAttempt(id) != nil || c.replaced[id] != nil {
		return offer.Refuse(offer.ReasonDuplicateID, fmt.Sprintf("launcher: At.Task %s: is in use", fielderr.Quote(string(id))))
	}
	return nil
}

// Live reports whether id names an attempt that was launched and is not known to have ended, or its slot.
func (c *Core) Live(id offer.TaskID) bool { return c.liveAttempt(id) != nil || c.hasLiveTurn(id) }

func (c *Core) adopt(ev Adopted) {
	err := validateTask(&ev.Task, "Task", c.cfg, c.rules, taskcheck.Stored)
	if err == nil {
		err = validatePlaced(&ev.At)
	}
	if err == nil && (!ev.State.Valid() || ev.State.Terminal()) {
		err = invalidField("State", ev.State, "must be that of a task that has not ended")
	}
	if err != nil {
		c.refuse(refusal(err))
		return
	}
	if r := cmp.Or(c.checkIDFree(string(ev.Task.Task.ID)), c.checkCapacity(1)); r != nil {
		c.refuse(r)
		return
	}
	if r := c.checkAttemptFree(ev.At.Task); r != nil {
		c.refuse(r)
		return
	}
	u := c.newUnit(string(ev.Task.Task.ID), false, []*core.Task{&ev.Task}, ev.Task.Priority, ev.Task.Backoff, ev.Task.Retry)
	c.resume(u, []core.Placed{ev.At}, ev.State)
}

// resume records that the members of a unit were launched at these places, and asks for their state.
func (c *Core) resume(u *unit, at []core.Placed, state offer.State) {
	number := max(at[0].Attempt, 1)
	u.attempt = max(u.attempt, number) // a service may have gone back to an earlier attempt
	u.phase = placed
	for i, m := range u.members {
		m.at, m.state = at[i], state
		m.at.Attempt = number
		m.ran = state != offer.Staging
		if isResident(m.task) {
			m.task.Home, m.volumesExist = m.at.Slave, m.ran
		}
		m.class.set.count(m, 1)
		c.slaves[m.at.Slave]++
		c.indexAttempt(m)
		c.adoptSeat(&m.at)
	}
	c.reconcileSilent(u)
	c.setTimer(u)
}

func validatePlaced(p *core.Placed) error {
	if err := offer.ValidateID("id", string(p.Task)); err != nil {
		return invalidField("At.Task", fielderr.Quote(string(p.Task)), "must be the id of an attempt")
	}
	if p.Slot != "" && (!warmcall.IsSlot(p.Slot) || offer.ValidateID("id", string(p.Slot)) != nil) {
		return invalidField("At.Slot", fielderr.Quote(string(p.Slot)), "must be the id of a slot, or empty")
	}
	if p.Attempt < 0 || p.Attempt > 1<<30 {
		return invalidField("At.Attempt", p.Attempt, "must count from 1")
	}
	if err := offer.ValidateID("id", string(p.Slave)); err != nil && p.Slave != "" {
		return invalidField("At.Slave", fielderr.Quote(string(p.Slave)), "must be the id of a slave, or empty if it is not known")
	}
	if err := offer.ValidateAttributes(p.Attributes); err != nil {
		return invalidField("At.Attributes", fmt.Sprintf("of %d", len(p.Attributes)), err.Error())
	}
	return nil
}

func refusal(err error) *offer.Refusal {
	if r, is := err.(*offer.Refusal); is {
		return r
	}
	return offer.Refuse(offer.ReasonInvalidField, err.Error())
}

// newUnit makes a unit of valid tasks, which it keeps. The caller queues it or resumes its attempt.
func (c *Core) newUnit(id string, group bool, tasks []*core.Task, priority int, key string, retry *core.Retry) *unit {
	c.seq++
	u := &unit{id: id, group: group, seq: c.seq, priority: priority, backoff: key, retry: c.cfg.Retry, submitted: c.now,
		preempt: tasks[0].Preempt}
	if retry != nil {
		u.retry = *retry
	}
	u.retry = retryWithDefaults(u.retry)
	if !group {
		u.attempt = tasks[0].Attempts
	}
	u.role = tasks[0].Role
	if u.role == "" {
		u.role = c.cfg.Roles[0]
	}
	c.roleNamed(u.role).units++
	if group {
		c.groups[id] = u
	}
	u.members = u.only[:0]
	for i, t := range tasks {
		m := &u.first
		if i > 0 {
			m = new(member)
		}
		m.unit, m.task, m.volumesExist = u, t, t.Home != ""
		m.wipe = isResident(t) && c.cancelWipe(t.Task.ID)
		m.class = c.classFor(m)
		u.members = append(u.members, m)
		c.tasks[t.Task.ID] = m
	}
	return u
}

// removeUnit forgets a unit that has ended.
func (c *Core) removeUnit(u *unit) {
	c.dequeue(u)
	c.saveLineage(u)
	if u.suspect {
		c.crashSuspects--
	}
	if c.hold.unit == u {
		c.releaseHold()
	}
	if !u.timerAt.IsZero() {
		c.timers.Delete(u.timerEntry())
		u.timerAt = time.Time{}
	}
	for _, m := range u.members {
		delete(c.tasks, m.task.Task.ID)
		if m.wipe {
			c.scheduleWipe(m.task.Task.ID, u.role, false)
		}
		c.leaveSet(m.class.set)
		c.releaseClass(m.class)
		m.giveUpOld()
	}
	if u.group {
		delete(c.groups, u.id)
	}
	r := c.roles[u.role]
	r.units--
	r.used = true
	r.changed()
}
