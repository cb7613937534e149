package mastercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// A QueuedDemand is one demand in a View. Position and explanation may be a second old.
type QueuedDemand struct {
	Framework     offer.FrameworkID
	FrameworkName string
	Role          string
	Gang          bool
	Priority      int
	Since         time.Time
	Needs         resource.Quantities // of all units that were waiting
	offer.DemandStatus

	// TooLarge is the gang or the unit that makes the demand infeasible; empty for other demands.
	TooLarge resource.Quantities

	declared time.Time // at this master
	cause    cause
}

// Queue returns all demands in the order of their positions, those without one last.
func (v *View) Queue() []QueuedDemand {
	out := make([]QueuedDemand, 0, v.queue.Len())
	v.queue.Scan(func(_ uint64, q *QueuedDemand) bool {
		if v.hidden == nil || v.Shows(q.Framework) {
			out = append(out, *q)
		}
		return true
	})
	slices.SortStableFunc(out, func(a, b QueuedDemand) int { return cmp.Compare(uint(a.Position-1), uint(b.Position-1)) })
	return out
}

// cause is why a demand waits.
type cause uint8

const (
	causeNew cause = iota
	causeResources
	causeBooked
	causeLimit
	causeHeadroom
	causePaused
	causeQuotaHeld
	causeRecovering
	causePlanned
	causePreempting
	causeGranted
	causeTooLarge
	causeOverLimit
)

// report goes through the queue from time to time, to number and explain the demands.
type report struct {
	stale  bool
	after  moment    // no round begins before
	due    moment    // of the next round; zero if none is needed
	order  []*demand // of the current round, still to do
	done   int
	unsent []*demand // whose status has changed
	held   []*demand // likewise, but too soon after the last one: they wait for the next round
}

const (
	// reportDelay is how long after a change a round begins: most demands are granted sooner.
	reportDelay = 50 * time.Millisecond
	// reportEvery is the least time between two rounds, and between two statuses of one demand.
	// Each demand adds reportPerDemand to the former.
	reportEvery, reportPerDemand = time.Second, 20 * time.Microsecond
	// exactPositions is up to which place every change of it is sent.
	exactPositions = 100
)

func (c *Core) runReport() {
	p := &c.planner
	r := &p.report
	if len(r.order) == 0 && r.due != 0 && r.due <= c.tick {
		r.order, r.done, r.due, r.stale = c.queueOrder(), 0, 0, false
		r.unsent, r.held = append(r.unsent, r.held...), nil
		r.after = c.in(reportEvery + time.Duration(p.demands)*reportPerDemand)
	}
	if len(r.order) > 0 {
		c.refreshSlaves()
	}
	for len(r.order) > 0 && p.work <= maxPlanWork {
		d := r.order[0]
		r.order[0], r.order = nil, r.order[1:]
		if d.gone || d.parked {
			continue
		}
		why := c.whyWaiting(d)
		// No pass has looked at a demand that is deep in the queue.
		if why == causeBooked && d.failed != p.pass && c.grantNow(d) {
			why = c.whyWaiting(d)
		}
		if d.waiting == 0 {
			c.show(d, why, 0)
		} else if c.checkFeasible(d) || !d.parked {
			r.done++
			c.show(d, why, r.done)
		}
	}
	c.sendStatuses()
	if r.stale && r.due == 0 {
		r.due = max(c.in(reportDelay), r.after)
	}
}

// queueOrder returns the queued demands in the order in which they would be served if all were
// alike: those with a plan, then the clients in turn.
func (c *Core) queueOrder() []*demand {
	p := &c.planner
	order := make([]*demand, 0, p.demands)
	for _, pl := range p.plans {
		order = append(order, pl.demand)
	}
	var queues [][]*demand
	p.alloc.Queue(func(who allocator.Client) bool {
		queues = append(queues, p.owners[who.Framework].client(who.Framework, who.Role).queue)
		return true
	})
	for len(queues) > 0 {
		rest := queues[:0]
		for _, q := range queues {
			if q[0].plan == nil {
				order = append(order, q[0])
			}
			if len(q) > 1 {
				rest = append(rest, q[1:])
			}
		}
		queues = rest
	}
	p.work += len(order)
	return order
}

func (c *Core) whyWaiting(d *demand) cause {
	o := d.client.owner
	switch pl := d.plan; {
	case d.waiting == 0:
		return causeGranted
	case pl != nil && pl.kind == planPreempt:
		return causePreempting
	case pl != nil && pl.kind == planMain:
		return causePlanned
	case o.pausedUntil > c.tick:
		return causePaused
	case c.quotaHeld && slices.Contains(c.frameworks.get(o.framework).held, d.client.Role):
		return causeQuotaHeld
	}
	if rooms := c.rooms(d); rooms != nil {
		switch limit, headroom := quotaLack(rooms, d.next()); {
		case len(limit) > 0:
			return causeLimit
		case len(headroom) > 0 && c.planner.free.covers(&d.least):
			return causeHeadroom
		}
	}
	if c.planner.free.covers(&d.least) {
		return causeBooked
	}
	return causeResources
}

// lack returns how much more must be free for a demand's gang or next unit.
func (c *Core) lack(d *demand, why cause) (lack resource.Quantities) {
	p := &c.planner
	switch why {
	case causePlanned, causePreempting:
		return c.planLack(d.plan)
	case causeLimit:
		lack, _ = quotaLack(c.rooms(d), d.next())
		return lack
	case causeHeadroom:
		_, lack = quotaLack(c.rooms(d), d.next())
		return lack
	case causeResources, causeBooked:
	default:
		return nil
	}
	have := p.unbooked
	if key, _, ok := p.byFree.Max(); ok && !d.gang {
		have = p.slaves[uint32(key)].unbooked
	}
	for k, name := range amountNames {
		if d.least[k] > have[k] {
			lack = lack.Add(resource.Quantities{{Name: name, Amount: resource.Scalar(d.least[k] - have[k])}})
		}
	}
	return lack
}

// showDeclared enters a demand into the view.
func (c *Core) showDeclared(d *demand, f *framework) {
	p := &c.planner
	q := QueuedDemand{Framework: f.info.ID, Role: d.client.Role, Since: c.timeOf(d.since), declared: c.now,
		DemandStatus: offer.DemandStatus{ID: d.id, Message: "has just been declared"}}
	if old, ok := p.shown.Get(d.number); ok {
		q = *old
	} else {
		// A new demand does not wait for the next regular round, unless rounds are expensive.
		early := p.report.after - moment(reportEvery)
		p.report.after = min(p.report.after, max(early, c.tick))
		p.report.due = min(p.report.due, max(p.report.after, c.in(reportDelay)))
	}
	q.FrameworkName, q.Gang, q.Priority, q.Waiting, q.Needs = f.info.Name, d.gang, d.priority, d.waiting, d.needs()
	p.shown.Set(d.number, &q)
}

func (d *demand) needs() (all resource.Quantities) {
	for i := range d.units {
		all = all.Add(d.units[i].quantities().Scale(int64(d.units[i].waiting())))
	}
	return all
}

func (c *Core) timeOf(m moment) time.Time { return c.now.Add(time.Duration(m - c.tick)).UTC().Round(0) }

// showPlan updates the view when a demand has got or lost a plan.
func (c *Core) showPlan(d *demand) {
	if old, ok := c.planner.shown.Get(d.number); ok && !d.gone {
		position := old.Position
		if d.plan != nil {
			position = slices.Index(c.planner.plans, d.plan) + 1
		}
		c.show(d, c.whyWaiting(d), position)
	}
}

// show updates a demand's status in the view, and has it sent if it has changed.
func (c *Core) show(d *demand, why cause, position int) {
	p := &c.planner
	old, _ := p.shown.Get(d.number)
	st := offer.DemandStatus{ID: d.id, Position: position, Waiting: d.waiting, Lacks: c.lack(d, why)}
	switch why {
	case causePlanned:
		st.State = offer.DemandPlanned
	case causePreempting:
		st.State = offer.DemandPreempting
	case causeGranted:
		st.State, st.Position = offer.DemandGranted, 0
	case causeTooLarge, causeOverLimit:
		st.State = offer.DemandInfeasible
	}
	if why == causePlanned || why == causePreempting {
		c.describePlan(d.plan, &st)
	}
	p.work += costFit
	moved := st.Position != old.Position && (min(st.Position, old.Position) <= exactPositions || 10*max(st.Position-old.Position, old.Position-st.Position) > st.Position)
	if !moved && why == d.cause && st.Waiting == old.Waiting && st.Lacks.Equal(old.Lacks) && st.Start.Sub(old.Start).Abs() < time.Millisecond &&
		slices.Equal(st.Slaves, old.Slaves) && slices.Equal(st.Victims, old.Victims) {
		return
	}
	p.work += costGrant
	q := *old
	if st.Waiting != old.Waiting {
		q.Needs = d.needs()
	}
	st.Message = sentence(d, why, &st)
	q.DemandStatus, q.cause, d.cause = st, why, why
	q.TooLarge = nil
	if st.State == offer.DemandInfeasible {
		q.TooLarge = d.next()
	}
	p.shown.Set(d.number, &q)
	if !d.unsent && why != causeGranted { // the grants say that
		d.unsent, p.report.unsent = true, append(p.report.unsent, d)
	}
}

// describePlan fills in start, slaves and victims. Without preemption, the victims are the tasks
// on the slaves that the plan waits for.
func (c *Core) describePlan(pl *plan, st *offer.DemandStatus) {
	if pl.start != 0 {
		st.Start = c.timeOf(pl.start)
	}
	st.Victims = pl.victims
	for _, sl := range pl.slots[:min(len(pl.slots), offer.MaxStatusItems)] {
		s := c.slaves.get(sl.slave)
		st.Slaves = append(st.Slaves, s.info.ID)
		if pl.kind == planPreempt || len(st.Victims) == offer.MaxStatusItems {
			continue
		}
		free := c.freeWith(s, func(o *outstanding) bool { return o.grant == nil })
		for slot := s.tasks.head; slot != 0 && len(st.Victims) < offer.MaxStatusItems; {
			missing, _ := sl.got.NonShared().Sub(free.Intersect(sl.got))
			if len(missing) == 0 {
				break
			}
			t := c.tasks.records.get(slot)
			x, held := c.terms[slot], c.tasks.resources.of(t.resources)
			if t.has(taskHolds) && held.ContainsAny(missing) && (pl.start == 0 || x != nil && x.end != 0 && x.end <= pl.start) {
				free = free.Add(held.NonShared())
				st.Victims = append(st.Victims, offer.Victim{Framework: c.frameworks.get(t.framework).info.ID, Task: t.id(), Slave: s.info.ID})
			}
			slot = t.slaveNext
			c.planner.work += costCut
		}
	}
}

// sentence says a status in words.
func sentence(d *demand, why cause, st *offer.DemandStatus) string {
	what := "its next unit"
	if d.gang {
		what = "the gang"
	}
	lacks := ""
	if len(st.Lacks) > 0 {
		lacks = "; it lacks " + st.Lacks.String()
	}
	text := ""
	switch why {
	case causeGranted:
		return "is granted, and the framework has not answered yet"
	case causeTooLarge:
		return fmt.Sprintf("is infeasible: %s (%v) would not fit the slaves that it may use even if they were empty", what, d.next())
	case causeOverLimit:
		return fmt.Sprintf("is infeasible: %s (%v) is more than the quota limit of role %s", what, d.next(), d.client.Role)
	case causeRecovering:
		return "waits for slaves to come back to this master"
	case causePreempting:
		text = fmt.Sprintf("is preempting %s on %s%s", plural(d.plan.killed, "task"), plural(len(d.plan.slots), "slave"), lacks)
	case causePlanned:
		start := "when tasks without a deadline have ended"
		if !st.Start.IsZero() {
			start = "by " + st.Start.Format(time.RFC3339)
		}
		text = fmt.Sprintf("has a reservation on %s and starts %s%s", plural(len(d.plan.slots), "slave"), start, lacks)
	case causeLimit:
		text = "waits for room under the quota limit of role " + d.client.Role + lacks
	case causeHeadroom:
		text = "waits because what is free is kept for the guarantees of other roles" + lacks
	case causePaused:
		text = "is paused because the framework has not used its grants"
	case causeQuotaHeld:
		text = "waits until enough slaves are back to enforce its role's quota"
	case causeBooked:
		text = "waits because what is free is reserved, offered, or on slaves that do not suit " + what + lacks
	default:
		text = "waits for resources" + lacks
	}
	if st.Position == 0 {
		return text
	}
	return fmt.Sprintf("is number %d in the queue and %s", st.Position, text)
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// sendStatuses sends the statuses that have changed, each at most once in reportEvery.
func (c *Core) sendStatuses() {
	p := &c.planner
	r := &p.report
	var order []uint32
	byOwner := map[uint32][]offer.DemandStatus{} // looked up by order
	for _, d := range r.unsent {
		q, ok := p.shown.Get(d.number)
		switch {
		case !ok:
			continue
		case d.toldAt != 0 && c.tick < d.toldAt+moment(reportEvery):
			r.held, r.stale = append(r.held, d), true
			continue
		case d.cause != causeGranted:
			n := d.client.owner.framework
			if byOwner[n] == nil {
				order = append(order, n)
			}
			byOwner[n], d.toldAt = append(byOwner[n], q.DemandStatus), c.tick
		}
		d.unsent = false
	}
	clear(r.unsent)
	r.unsent = r.unsent[:0]
	for _, n := range order {
		c.sendDemandStatuses(c.frameworks.mut(n), byOwner[n])
	}
}

func (c *Core) sendDemandStatuses(f *framework, list []offer.DemandStatus) {
	size := func(st *offer.DemandStatus) int {
		return 256 + len(st.ID) + len(st.Message) + 32*len(st.Slaves) + (64+offer.MaxID)*len(st.Victims)
	}
	for part := range parts(list, c.cfg.MaxLaunchBytes, size) {
		if f.conn != 0 {
			c.toFramework(f, &message.DemandStatuses{Statuses: part})
		}
	}
}
