package mastercore

import (
	"slices"

	"github.com/meros-project/meros/internal/invariant"
)

// checkPlanner is D0: the planner's counts, queues and plans agree with demands, offers and tasks.
func (c *Core) checkPlanner() error {
	p := &c.planner
	var demands, queued, waiting, grants, planned int
	granted := map[*demand][]int{}
	c.offers.Scan(func(_ uint64, o *outstanding) bool {
		if o.grant != nil {
			grants++
			d := o.grant.demand
			if granted[d] == nil {
				granted[d] = make([]int, len(d.units))
			}
			for i, n := range o.grant.units[:min(len(o.grant.units), len(d.units))] {
				granted[d][i] += n
			}
		}
		return true
	})
	for n := uint32(1); n <= c.maxFramework; n++ {
		f := c.frameworks.get(n)
		if f == nil || p.owners[f.info.ID] == nil {
			continue
		}
		o := p.owners[f.info.ID]
		demands, queued = demands+len(o.list), queued+o.queued
		for i, d := range o.list {
			waiting += d.waiting
			_, shown := p.shown.Get(d.number)
			_, inQueue := slices.BinarySearchFunc(d.client.queue, d, compareDemands)
			switch {
			case f.conn == 0 || !slices.Contains(f.info.Roles, d.client.Role):
				return invariant.Violated("D0", "demand %s of %s outlives its connection or its role", d.id, f.info.ID)
			case d.gone || d.index != i || o.byID[d.id] != d || !shown || inQueue == d.parked:
				return invariant.Violated("D0", "demand %s of %s is not listed as it should be", d.id, f.info.ID)
			case inQueue && d.waiting > 0 && !d.client.queued:
				return invariant.Violated("D0", "demand %s of %s waits, and its framework is not in the queue", d.id, f.info.ID)
			case d.plan != nil && (d.parked || !slices.Contains(p.plans, d.plan)):
				return invariant.Violated("D0", "demand %s of %s has a plan that it must not have", d.id, f.info.ID)
			}
			for j := range d.units {
				if want := granted[d]; want == nil && d.units[j].granted != 0 || want != nil && d.units[j].granted != want[j] {
					return invariant.Violated("D0", "demand %s of %s counts %d granted of unit %d, and has %v", d.id, f.info.ID, d.units[j].granted, j, want)
				}
			}
		}
	}
	if demands != p.demands || demands != p.shown.Len() || queued != p.queued || waiting != p.waitingUnits || grants != p.grants {
		return invariant.Violated("D0", "there are %d demands, %d queued clients, %d waiting units and %d grants; counted are %d, %d, %d and %d",
			demands, queued, waiting, grants, p.demands, p.queued, p.waitingUnits, p.grants)
	}
	for _, pl := range p.plans {
		if pl.demand.gone || pl.demand.plan != pl || (pl.kind == planMain) != (pl == p.main) {
			return invariant.Violated("D0", "the plan for demand %s is not that demand's, or is a second main plan", pl.demand.id)
		}
		planned += len(pl.slots)
		if slices.ContainsFunc(pl.slots, func(sl slot) bool { return p.slaves[sl.slave].plan != pl }) {
			return invariant.Violated("D0", "the plan for demand %s has a slave that is not kept for it", pl.demand.id)
		}
	}
	for n := range p.slaves {
		if p.slaves[n].plan != nil {
			planned--
		}
	}
	if planned != 0 {
		return invariant.Violated("D0", "%d slaves are kept for no plan", -planned)
	}
	return c.checkTerms()
}

func (c *Core) checkTerms() error {
	for slot, x := range c.terms { // in any order
		t := c.tasks.records.get(slot)
		if !t.has(taskLive) {
			return invariant.Violated("D0", "task %s has ended and still has terms", t.id())
		}
		for _, m := range [...]membership{x.gang, x.budget} {
			if m.set != nil && (c.sets[m.set.key] != m.set || m.set.slots[m.index] != slot) {
				return invariant.Violated("D0", "task %s is not listed in its gang or budget", t.id())
			}
		}
	}
	return nil
}
