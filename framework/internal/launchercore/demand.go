package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/offer"
)

const (
	// joinWindow bounds how much later than its first task a task may join a demand. Without it a
	// steady stream of tasks would keep one old demand ahead of all newer ones.
	joinWindow = time.Second
	// volumeSearch is how long a task with Volumes and no Home looks at plain offers before it is
	// declared. Its volumes may exist already, and only a plain offer shows them.
	volumeSearch = time.Second
	// glanceEvery bounds how often an infeasible demand looks at plain offers for a second. They show
	// the user what is wrong with each slave, but stop the role's lending.
	glanceEvery = time.Minute
)

// A demand is one group, or a run of interchangeable tasks, that waits in the queue.
type demand struct {
	id       offer.DemandID
	role     *role
	lane     lane // of its first unit; a class with limits may add units of others
	priority int
	place    uint64    // of its first unit
	seq      uint64    // likewise
	serial   uint64    // unique
	since    time.Time // when its first unit was submitted
	created  time.Time
	class    *class // if its limits depend on where the tasks of its set are

	head, tail *unit // see insert
	count      int
	shapes     [][]*member // of a group: the members for each entry of Demand.Units

	dirty     bool      // it is in demands.dirty
	line      *line     // nil unless it is in the window or the backlog
	declared  bool      // the master has it
	notBefore time.Time // it is not declared earlier
	glanced   time.Time // when it last began to look at plain offers while infeasible
	glancing  bool      // and it still looks
	inexact   bool      // a grant was unusable, so the demand omits some requirement
	plain     bool      // it is counted in role.plain
	status    *offer.DemandStatus
}

func (d *demand) listed() bool { return d.line != nil }

func (d *demand) before(o *demand) bool {
	switch {
	case d.priority != o.priority:
		return d.priority > o.priority
	case d.place != o.place:
		return d.place < o.place
	case d.seq != o.seq:
		return d.seq < o.seq
	}
	return d.serial < o.serial
}

// demands mirrors the queue at the master. It is empty while the master does not plan.
type demands struct {
	window
	enabled  bool
	serial   uint64
	byID     map[offer.DemandID]*demand
	dirty    []*demand       // changed since they were last sent to the master
	delayed  []delayedDemand // the next first
	withdraw []offer.DemandID
}

// A delayedDemand is looked at again at a time.
type delayedDemand struct {
	*demand
	at time.Time
}

func (all *demands) init(size int) {
	all.size = size
	all.byID = map[offer.DemandID]*demand{}
}

// delay has a demand looked at again after volumeSearch, and returns that time. The same delay for
// all keeps the list in order.
func (c *Core) delay(d *demand) time.Time {
	at := c.now.Add(volumeSearch)
	c.demands.delayed = append(c.demands.delayed, delayedDemand{d, at})
	return at
}

func (all *demands) touch(d *demand) {
	if !d.dirty {
		d.dirty = true
		all.dirty = append(all.dirty, d)
	}
}

// useDemands follows a new subscription. Everything is declared again, because the session may be
// a new one too.
func (c *Core) useDemands(enabled bool) {
	if !enabled && !c.demands.enabled {
		return
	}
	c.demands.enabled = enabled
	for _, r := range c.order {
		r.planned = enabled
	}
	c.queue.Scan(func(t queueEntry) bool {
		switch u := t.unit; {
		case !enabled:
			c.leaveDemand(u)
		case u.demand == nil:
			c.joinDemand(u)
		default:
			u.demand.status = nil
			c.demands.touch(u.demand)
		}
		return true
	})
}

// joinDemand adds a waiting unit to a demand. It joins only the newest demand of its role, which
// keeps the order of submission, or the one demand of a class with limits. Each function has a
// newest demand of its own, or else calls of two functions in turn would need a demand each.
// So has each size of a warm call.
func (c *Core) joinDemand(u *unit) {
	if !c.demands.enabled {
		return
	}
	r, k := c.roles[u.role], u.first.class
	d := r.newest[u.lane()]
	if k.limited {
		d = k.demand
	}
	if d == nil || !interchangeable(d.head, u) || !k.limited && !c.inJoinWindow(d, u) {
		d = c.newDemand(r, u)
	}
	d.insert(u)
	c.demands.touch(d)
}

// interchangeable reports whether a grant for one unit is as good for the other.
func interchangeable(a, b *unit) bool {
	x, y := &a.first, &b.first
	if x.task.Task.Endless && x.task.Task.Budget.Name != y.task.Task.Budget.Name { // room is kept for one service
		return false
	}
	if a.mayBorrow() != b.mayBorrow() || x.task.Patient != y.task.Patient {
		return false
	}
	return !a.group && !b.group && !isResident(x.task) && !isResident(y.task) && a.priority == b.priority && a.mayPreempt() == b.mayPreempt() &&
		x.task.Task.MaxCompletion == y.task.Task.MaxCompletion && x.task.Task.Kill.Grace == y.task.Task.Kill.Grace &&
		x.task.Task.Endless == y.task.Task.Endless && x.class.shape == y.class.shape && slices.Equal(a.excludedSlaves(), b.excludedSlaves())
}

func (c *Core) newDemand(r *role, u *unit) *demand {
	all := &c.demands
	all.serial++
	d := &demand{id: demandid.New(offer.TaskID(u.id), all.serial), role: r, priority: u.priority, seq: u.seq,
		lane: u.lane(), place: u.place(), serial: all.serial, since: u.submitted, created: c.now}
	if r.newest == nil {
		r.newest = map[lane]*demand{}
	}
	all.byID[d.id], r.newest[d.lane] = d, d
	if k := u.first.class; k.limited && !u.group {
		d.class, k.demand = k, d
	}
	for _, m := range u.members {
		if s := m.class.set; m.class.limited && !slices.Contains(s.demands, d) {
			s.demands, s.all = append(s.demands, d), all
		}
	}
	if isResident(u.first.task) {
		d.notBefore = c.delay(d)
		d.wantPlain(true)
	}
	return d
}

// leaveDemand takes a unit out of its demand, which ends with its last unit.
func (c *Core) leaveDemand(u *unit) {
	d, all := u.demand, &c.demands
	if d == nil {
		return
	}
	if u.prev == nil {
		d.head = u.next
	} else {
		u.prev.next = u.next
	}
	if u.next == nil {
		d.tail = u.prev
	} else {
		u.next.prev = u.prev
	}
	u.demand, u.prev, u.next = nil, nil, nil
	d.count--
	if d.count > 0 {
		all.touch(d)
		return
	}
	all.unlist(d)
	d.wantPlain(false)
	delete(all.byID, d.id)
	if d.role.newest[d.lane] == d {
		delete(d.role.newest, d.lane)
	}
	if d.class != nil && d.class.demand == d {
		d.class.demand = nil
	}
	for _, m := range u.members {
		if s := m.class.set; m.class.limited {
			s.demands = slices.DeleteFunc(s.demands, func(x *demand) bool { return x == d })
		}
	}
}

// wantPlain counts the demand among those for which its role takes plain offers, or stops that.
func (d *demand) wantPlain(plain bool) {
	switch {
	case plain && !d.plain:
		d.role.plain++
		d.role.changed()
	case !plain && d.plain:
		d.role.plain--
	}
	d.plain = plain
}

// updatePlain decides whether grants alone can be relied on.
func (d *demand) updatePlain() {
	grantsSuffice := d.declared && !d.inexact && !d.hasCostlyExecutor()
	mayFindVolumes := isResident(d.head.first.task)
	d.wantPlain(!grantsSuffice || d.is(offer.DemandInfeasible) && (d.glancing || mayFindVolumes))
}

// needsGrant reports whether a unit waits for a grant, whatever is offered. One that reserves does
// while guarantees are lent, if grants can serve it: only the master knows how much it may reserve.
func (c *Core) needsGrant(u *unit) bool {
	d := u.demand
	if d == nil || !d.role.mayBeLent || !u.reserves() {
		return false
	}
	if d.inexact || d.is(offer.DemandRefused) || d.hasCostlyExecutor() || !d.expressible() {
		return false
	}
	if !d.listed() { // it may have become expressible by losing its Home
		c.demands.touch(d)
	}
	return true
}

// callAwaitsGrant reports whether a function call must pass up a plain offer that fits it. Only the
// master knows which slaves have the function. While those are away the demand is infeasible, and on
// any other slave the call would fail.
func (m *member) callAwaitsGrant() bool {
	d := m.unit.demand
	if m.class.function == "" || m.unit.group || d == nil || !d.role.planned {
		return false
	}
	isNew := d.dirty && !d.listed() && d.expressible()
	if !d.declared && !isNew || d.is(offer.DemandRefused) {
		return false
	}
	grantsSuffice := !d.inexact && !d.hasCostlyExecutor()
	return grantsSuffice || d.is(offer.DemandInfeasible)
}

func (d *demand) hasCostlyExecutor() bool {
	return slices.ContainsFunc(d.head.members, func(m *member) bool { return m.class.costlyExecutor() })
}

func (d *demand) is(state offer.DemandState) bool { return d.status != nil && d.status.State == state }

// declarationDue is when declare has something to do; zero means never.
func (c *Core) declarationDue() time.Time {
	switch all := &c.demands; {
	case len(all.dirty) > 0 || len(all.withdraw) > 0:
		return c.now
	case len(all.delayed) > 0:
		return all.delayed[0].at
	}
	return time.Time{}
}

// declare sends the master what has changed, for at most Config.Work demands.
func (c *Core) declare() {
	all := &c.demands
	if due := c.declarationDue(); due.IsZero() || due.After(c.now) {
		return
	}
	for len(all.delayed) > 0 && !all.delayed[0].at.After(c.now) {
		d := all.delayed[0].demand
		d.glancing = false
		all.touch(d)
		all.delayed[0], all.delayed = delayedDemand{}, all.delayed[1:]
	}
	c.fillWindow()
	var changed []*demand
	for n := 0; n < c.cfg.Work && len(all.dirty) > 0; n++ {
		d := all.dirty[0]
		all.dirty[0], all.dirty, d.dirty = nil, all.dirty[1:], false
		if d.count == 0 {
			continue
		}
		if d.notBefore.After(c.now) || d.is(offer.DemandRefused) && !d.awaitsRole() || !d.expressible() {
			all.unlist(d)
		} else if !d.listed() {
			c.list(d)
		}
		d.updatePlain()
		changed = append(changed, d)
	}
	c.fillWindow()
	out := Declare{Withdraw: all.withdraw}
	all.withdraw = nil
	for _, d := range changed {
		if d.declared && !d.dirty {
			out.Demands = append(out.Demands, c.describeDemand(d))
		}
	}
	if len(out.Demands)+len(out.Withdraw) > 0 {
		c.effect(out)
	}
}

// handleDemandStatuses records what the master says about demands.
func (c *Core) handleDemandStatuses(statuses []offer.DemandStatus) {
	for _, st := range statuses {
		d := c.demands.byID[st.ID]
		if d == nil || !d.declared {
			continue
		}
		if st.State == offer.DemandRefused && st.Reason == offer.ReasonTaskInvalid {
			c.failDemand(d, &st)
			continue
		}
		if st.State == offer.DemandInfeasible {
			c.glance(d, st.Message)
		}
		d.status = &st
		if st.State == offer.DemandRefused {
			c.demands.unlist(d)
		} else {
			d.role.confirmed = true
		}
		if d.awaitsRole() {
			if phrase.ForeignRole.In(st.Message) {
				st.Message = "waits for its framework to join role " + d.role.name + "; if this lasts, the access policy does not allow that"
			}
			d.notBefore = c.delay(d)
		}
		d.updatePlain()
	}
}

// glance lets a demand look at plain offers if it has become infeasible, or is so for a new reason.
func (c *Core) glance(d *demand, why string) {
	isNews := !d.is(offer.DemandInfeasible) || d.status.Message != why
	if isNews && c.now.Sub(d.glanced) >= glanceEvery {
		d.glanced = c.now
		d.glancing = true
		c.delay(d)
	}
}

// failDemand ends the tasks of a demand that the master would refuse on any offer, such as those
// over their role's maximum time limit.
func (c *Core) failDemand(d *demand, st *offer.DemandStatus) {
	message := st.Message
	if _, rest, found := phrase.MaxDuration.Cut(message); found { // users know neither the demand nor its field
		message = "time limit " + rest
	}
	for d.head != nil {
		u := d.head
		for _, m := range u.members {
			o := m.outcome(core.Ended)
			o.Status = offer.Status{TaskID: m.task.Task.ID, State: offer.Error, Source: offer.SourceMaster, Reason: st.Reason, Message: message, Time: c.now}
			o.Placed, o.Why = core.Placed{}, "invalid tasks are not retried"
			c.emitOutcome(o)
		}
		c.removeUnit(u)
	}
}
