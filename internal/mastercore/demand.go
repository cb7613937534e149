package mastercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// demand is a declared offer.Demand.
type demand struct {
	id       offer.DemandID
	client   *demandClient
	number   uint64 // order of arrival at this master
	since    moment // by the age that its framework states; may be negative
	duration time.Duration
	priority int
	bytes    int
	index    int // in its owner's list
	units    []unit
	spread   []spreadCount
	grants   []uint64          // outstanding offers, ascending
	declined map[uint32]moment // slaves that it does not want, and until when; looked up

	waiting int     // units that are neither accepted nor granted
	least   amounts // what must be free in the cluster for anything to be granted

	gang, preempts, spreads bool
	parked                  bool // infeasible, and not in its client's queue
	gone                    bool
	yielded                 bool // a plan of it has given plain offers their turn since it was last granted
	unsent                  bool // in report.unsent

	plan      *plan
	failed    uint64 // the pass in which it did not fit
	unplanned uint64 // the pass in which it got no plan
	feasible  uint64 // the planner's shape for which it was found feasible
	expired   int    // plans that ran out
	tried     []uint32
	restUntil moment // no plan before
	preemptAt moment // no search for victims before
	toldAt    moment
	cause     cause // of its last status
}

// demander is a framework's demands, and its record of using grants.
type demander struct {
	framework uint32
	byID      map[offer.DemandID]*demand // looked up
	list      []*demand
	clients   []*demandClient
	bytes     int
	queued    int // clients in the allocator's queue

	declines, timeouts, wasted int    // since it last used a grant: declined, ignored, planned in vain
	struck                     uint64 // the last batch of grants that was counted there
	timedOutAt                 moment // when a grant last timed out and counted
	pausedUntil, noPlanUntil   moment
}

// demandClient is a framework's demands in one role.
type demandClient struct {
	allocator.Client
	owner  *demander
	queue  []*demand // by priority, then age
	queued bool
}

// spreadCount counts tasks and granted units by the value of one subject.
type spreadCount struct {
	subject offer.Spread
	counts  map[string]int // looked up
}

func compareDemands(a, b *demand) int {
	return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.since, b.since), cmp.Compare(a.number, b.number))
}

// changeDemands carries out a framework's Demands message.
func (c *Core) changeDemands(n uint32, f *framework, m *message.Demands) {
	p := &c.planner
	if p.alloc == nil {
		c.refuse(f, offer.ReasonUnsupported, "demands: this master's allocator does not support demands")
		return
	}
	c.declareBudgets(n, f, m.Budgets)
	o := p.owners[f.info.ID]
	if o == nil {
		o = &demander{framework: n, byID: map[offer.DemandID]*demand{}}
		p.owners[f.info.ID] = o
	}
	for _, id := range m.Withdraw {
		if d := o.byID[id]; d != nil {
			c.removeDemand(d)
		}
	}
	var refused []offer.DemandStatus
	seen := make(map[offer.DemandID]bool, len(m.Declare))
	for i := range m.Declare {
		spec := &m.Declare[i]
		bad := c.checkDemand(f, o, spec, seen[spec.ID])
		seen[spec.ID] = true
		if bad == nil {
			c.declare(f, o, spec)
			continue
		}
		if d := o.byID[spec.ID]; d != nil {
			c.removeDemand(d)
		}
		refused = append(refused, offer.DemandStatus{ID: spec.ID[:min(len(spec.ID), offer.MaxID+1)], State: offer.DemandRefused,
			Reason: bad.Reason, Message: "demand " + short(string(spec.ID)) + ": " + bad.Message})
	}
	if len(refused) > 0 {
		c.note(Note{Event: "call refused", Framework: f.info.ID, Reason: refused[0].Reason, Text: refused[0].Message})
		c.sendDemandStatuses(f, refused)
	}
}

func (c *Core) checkDemand(f *framework, o *demander, spec *offer.Demand, repeated bool) *offer.Refusal {
	count, bytes := len(o.list)+1, o.bytes+offer.SizeOfDemand(spec)
	if old := o.byID[spec.ID]; old != nil {
		count, bytes = count-1, bytes-old.bytes
	}
	switch {
	case repeated:
		return offer.Refuse(offer.ReasonDuplicateID, "ID: is declared twice in one call (allowed: once)")
	case spec.Role != "" && !slices.Contains(f.info.Roles, spec.Role):
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("Role %s: is not among the framework's (allowed: %.255q)", short(spec.Role), f.info.Roles))
	case count > offer.MaxDemands:
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("ID: the framework would have %d demands (allowed: at most %d)", count, offer.MaxDemands))
	case bytes > offer.MaxAllDemandBytes:
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("Units: the framework's demands would have %d bytes (allowed: at most %d)", bytes, offer.MaxAllDemandBytes))
	}
	return offer.ValidateDemand(spec) // last, because it compiles patterns
}

// declare adds a valid demand, or replaces the one of its id.
func (c *Core) declare(f *framework, o *demander, spec *offer.Demand) {
	p := &c.planner
	c.startPlanner()
	role := cmp.Or(spec.Role, f.info.Roles[0])
	d := o.byID[spec.ID]
	if d != nil && d.client.Role != role {
		c.removeDemand(d)
		d = nil
	}
	units, spread := c.compileUnits(spec)
	if d == nil {
		p.arrivals++
		d = &demand{id: spec.ID, client: o.client(f.info.ID, role), number: p.arrivals, since: c.tick - moment(spec.Age), index: len(o.list)}
		o.byID[d.id], o.list = d, append(o.list, d)
		p.demands++
	} else {
		if d.plan != nil && (d.gang != spec.Gang || !sameUnits(d.units, units, d.gang)) {
			c.dropPlan(d.plan)
		}
		c.dequeue(d)
	}
	size := offer.SizeOfDemand(spec)
	o.bytes += size - d.bytes
	d.bytes, d.units, d.spread, d.feasible, d.failed = size, units, spread, 0, 0
	d.duration, d.priority = spec.MaxDuration, spec.Priority
	d.gang, d.preempts, d.spreads = spec.Gang, spec.Preempt, spec.Placement == offer.PlaceSpread
	for _, number := range d.grants {
		out, _ := c.offers.Get(number)
		c.countGrant(out, 1)
	}
	c.enqueue(d)
	c.recount(d)
	c.showDeclared(d, f)
	for _, pl := range p.plans {
		if pl.kind != planPreempt && pl.demand.client.Role == role && d.priority > pl.demand.priority {
			pl.outranked = append(slices.DeleteFunc(pl.outranked, func(o *demand) bool { return o == d || o.gone }), d)
		}
	}
}

func (o *demander) client(id offer.FrameworkID, role string) *demandClient {
	for _, cl := range o.clients {
		if cl.Role == role {
			return cl
		}
	}
	cl := &demandClient{Client: allocator.Client{Framework: id, Role: role}, owner: o}
	o.clients = append(o.clients, cl)
	return cl
}

func (c *Core) enqueue(d *demand) {
	q := &d.client.queue
	at, _ := slices.BinarySearchFunc(*q, d, compareDemands)
	*q = slices.Insert(*q, at, d)
}

// dequeue takes a demand out of its client's queue, or out of the parked ones.
func (c *Core) dequeue(d *demand) {
	if d.parked {
		d.parked = false // planner.parked keeps it until it is next looked at
		return
	}
	q := &d.client.queue
	switch at, found := slices.BinarySearchFunc(*q, d, compareDemands); {
	case !found:
	case at == 0:
		(*q)[0], *q = nil, (*q)[1:]
	default:
		*q = slices.Delete(*q, at, at+1)
	}
}

// recount derives what follows from the counts of a demand's units.
func (c *Core) recount(d *demand) {
	p := &c.planner
	p.waitingUnits -= d.waiting
	d.waiting, d.least = 0, amounts{}
	for i := range d.units {
		u := &d.units[i]
		switch n := u.waiting(); {
		case n == 0 || d.gang && len(d.grants) > 0:
			continue
		case d.gang:
			d.least = d.least.plus(u.amounts, int64(n))
		case d.waiting == 0:
			d.least = u.amounts
		default:
			d.least = d.least.min(u.amounts)
		}
		d.waiting += u.waiting()
	}
	p.waitingUnits += d.waiting
	if d.waiting == 0 && d.plan != nil {
		c.dropPlan(d.plan)
	}
	c.requeueClient(d.client)
	p.changed()
}

// requeueClient tells the allocator which demand of a client is first.
func (c *Core) requeueClient(cl *demandClient) {
	const most = 64 // of fully granted demands to pass over
	p := &c.planner
	var first *demand
	for i, d := range cl.queue {
		if d.waiting > 0 || i == most {
			first = d
			break
		}
	}
	if queued := first != nil; queued != cl.queued {
		cl.queued = queued
		step := 1
		if !queued {
			step = -1
			p.alloc.SetWaiting(cl.Client, nil)
		}
		p.queued += step
		cl.owner.queued += step
	}
	if first != nil {
		p.alloc.SetWaiting(cl.Client, &allocator.Waiting{Priority: first.priority, Arrival: first.number})
	}
}

// removeDemand forgets a demand. Its outstanding grants stay valid.
func (c *Core) removeDemand(d *demand) {
	p, o := &c.planner, d.client.owner
	c.dequeue(d)
	d.gone, d.units, d.spread = true, nil, nil
	c.recount(d)
	last := o.list[len(o.list)-1]
	o.list[d.index], last.index = last, d.index
	o.list[len(o.list)-1], o.list = nil, o.list[:len(o.list)-1]
	delete(o.byID, d.id)
	o.bytes -= d.bytes
	p.demands--
	p.shown.Delete(d.number)
}

// dropDemands forgets a framework's demands, except those in the roles to keep.
func (c *Core) dropDemands(f *framework, keep []string) {
	o := c.planner.owners[f.info.ID]
	if o == nil {
		return
	}
	for i := len(o.list) - 1; i >= 0; i-- {
		if d := o.list[i]; !slices.Contains(keep, d.client.Role) {
			if keep != nil {
				c.sendDemandStatuses(f, []offer.DemandStatus{{ID: d.id, State: offer.DemandRefused, Reason: offer.ReasonInvalidField,
					Message: "demand " + short(string(d.id)) + ": the framework has left role " + short(d.client.Role)}})
			}
			c.removeDemand(d)
		}
	}
	o.clients = slices.DeleteFunc(o.clients, func(cl *demandClient) bool { return !slices.Contains(keep, cl.Role) })
}
