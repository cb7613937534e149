package planner

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/poolnames"
	"github.com/meros-project/meros/offer"
)

// maxForecast bounds the demands of a Forecast. The others are seen as the first ones start.
const maxForecast = 2048

// A Forecast is a copy of the waiting demands, and of the room that slaves will have some time from
// now. It shares nothing that changes, so another goroutine may make a Trial of it.
type Forecast struct {
	// Demands are in the order of their turns. They leave out those that no new slave can help.
	Demands []Waiting

	slaves     []trialSlave
	frameworks map[uint32]*offer.Framework // looked up
	quotas     quotaCopy
}

// A Waiting is one demand of a Forecast.
type Waiting struct {
	Number    uint64 // identifies it under this leader
	Framework string // its name
	ID        offer.DemandID
	Role      string
	Gang      bool
	Reserves  bool // as for a new persistent volume

	demand *demand
	booked []slot // of its plans
}

// Forecast returns the demands that wait, and the room that is free or that time limits free within
// d. It changes nothing. roles are those that have settings, sorted.
func (p *Planner) Forecast(d time.Duration, roles []string) *Forecast {
	work := p.work
	defer func() { p.work = work }()

	f := &Forecast{frameworks: map[uint32]*offer.Framework{}}
	if p.waitingUnits > 0 {
		p.copyDemands(f)
	}
	var ending []Task
	if len(f.Demands) > 0 {
		ending = p.copySlaves(f, d)
	}
	f.quotas = p.quota.forecast(roles, f.Demands, ending)
	return f
}

func (p *Planner) copyDemands(f *Forecast) {
	type turn struct {
		demand   *demand
		position uint
	}
	var turns []turn
	p.report.shown.Scan(func(_ uint64, q *Entry) bool {
		x := p.owners[q.Framework].byID[q.ID]
		pinned := !slices.ContainsFunc(x.units, func(u unit) bool { return u.slave == 0 && u.waiting() > 0 })
		if x.waiting > 0 && !pinned && x.status.cause != causePreempting && x.client.owner.penalty.pausedUntil <= p.now && !p.withheld(x.client) {
			turns = append(turns, turn{x, uint(q.Position - 1)})
		}
		return true
	})
	slices.SortStableFunc(turns, func(a, b turn) int {
		return cmp.Or(count(len(b.demand.plans) > 0)-count(len(a.demand.plans) > 0), cmp.Compare(a.position, b.position))
	})
	for _, t := range turns[:min(len(turns), maxForecast)] {
		f.Demands = append(f.Demands, p.copyDemand(f, t.demand))
	}
}

// copySlaves returns the tasks whose room it has counted as free.
func (p *Planner) copySlaves(f *Forecast, d time.Duration) (ending []Task) {
	var tasks []Task
	for n := range p.cluster.Slaves {
		s := p.cluster.Slave(n)
		if s.Presence != Open || s.VolumesOnly || p.inMaintenance(s.Maintenance, p.now) {
			continue
		}
		room := p.freeWith(n, isPlain)
		tasks = p.cluster.Tasks(OnSlave, n, tasks[:0])
		for i := range tasks {
			if t := &tasks[i]; t.End != 0 && t.End > p.now-GrantPatience && t.End <= p.now+d {
				room = room.Add(t.Resources.NonShared())
				ending = append(ending, *t)
			}
		}
		s.Slave = new(*s.Slave)
		f.slaves = append(f.slaves, trialSlave{Slave: s, number: n, room: room, amounts: amountsOf(room), reserves: len(room.Reserved()) > 0})
	}
	return ending
}

func (p *Planner) copyDemand(f *Forecast, d *demand) Waiting {
	n := d.client.owner.framework
	framework := cached(f.frameworks, n, func() *offer.Framework { return new(*p.cluster.Framework(n).Framework) })
	c := &demand{client: &client{Client: d.client.Client, owner: &owner{framework: n}}, waiting: d.waiting,
		request: request{units: slices.Clone(d.units), colocate: d.colocate, gang: d.gang}}
	c.reserves = d.reserves
	for _, s := range d.spread {
		c.spread = append(c.spread, spreadCount{s.subject, maps.Clone(s.counts)})
	}
	w := Waiting{Number: d.number, Framework: framework.Name, ID: d.id, Role: d.client.Role, Gang: d.gang, Reserves: d.reserves, demand: c}
	for i := range c.units {
		c.units[i].planned = 0
	}
	for _, pl := range d.plans {
		for _, sl := range pl.slots {
			w.booked = append(w.booked, slot{slave: sl.slave, got: sl.got})
		}
	}
	return w
}

// InPool reports whether a slave says that it is a pool's machine.
func InPool(s *offer.Slave) bool {
	return slices.ContainsFunc(s.Attributes, func(a offer.Attribute) bool { return a.Name == poolnames.Machine })
}

// A supply is what pools do for a demand.
type supply struct {
	text   string
	coming bool // a machine for it is on its way, so it is not infeasible
}

// Supply sets the sentence that says what pools do for a demand; empty removes it. coming says that a
// slave is on its way.
func (p *Planner) Supply(number uint64, text string, coming bool) {
	q, ok := p.report.shown.Get(number)
	if !ok {
		return
	}
	d := p.owners[q.Framework].byID[q.ID]
	d.status.supply = nil
	if text != "" {
		d.status.supply = &supply{text, coming}
	}
	if d.parked { // no round looks at it
		p.show(d, d.status.cause, place{})
	}
	p.Changed()
}

// cures reports whether a pool is adding a slave for a demand that is infeasible without it.
func (s *supply) cures(why cause) bool {
	return s != nil && s.coming && why.isInfeasible()
}
