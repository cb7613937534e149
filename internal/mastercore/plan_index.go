package mastercore

import (
	"math"
	"slices"

	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// amounts is the common scalars of some resources. Comparing them rules out most slaves and
// demands before the exact and slower algebra of resources is needed.
type amounts [4]int64

var amountNames = [len(amounts{})]string{resource.CPUs, resource.Mem, resource.Disk, resource.GPUs}

// maxAmount caps one entry, so that sums over all slaves and units cannot overflow.
const maxAmount = 1 << 40

func amountsOf(r resource.Resources) (a amounts) {
	for i := range r {
		if k := slices.Index(amountNames[:], r[i].Name); k >= 0 && !r[i].Shared {
			a[k] = min(a[k]+int64(r[i].Scalar), maxAmount)
		}
	}
	return a
}

func (a amounts) plus(b amounts, times int64) amounts {
	for k := range a {
		a[k] += b[k] * times
	}
	return a
}

func (a amounts) min(b amounts) amounts {
	for k := range a {
		a[k] = min(a[k], b[k])
	}
	return a
}

func (a *amounts) covers(b *amounts) bool {
	return a[0] >= b[0] && a[1] >= b[1] && a[2] >= b[2] && a[3] >= b[3]
}

// planSlave is what the planner knows of the slave with the same number.
type planSlave struct {
	total     amounts
	free      amounts // plain offers count as free
	unbooked  amounts // the part of free that no plan needs
	open      bool    // it may be offered
	dirty     bool
	reserving bool   // it is open and has reservations
	turnEnds  moment // until when frameworks that come first in the fair order get plain offers of it

	plan *plan
	need resource.Resources // by the plan
	sure resource.Resources // free at the plan's start, even if all plain offers are accepted
}

// surplus returns what others may hold beyond the plan's start if these plain offers come back.
func (ps *planSlave) surplus(returned resource.Resources) resource.Resources {
	all := ps.sure.Add(returned)
	rest, _ := all.Sub(all.Intersect(ps.need))
	return rest
}

// freeKey orders slaves by their free cpus.
func freeKey(cpus int64, n uint32) uint64 { return uint64(min(cpus, math.MaxUint32))<<32 | uint64(n) }

// startPlanner builds the index of slaves when the first demand of the reign arrives.
func (c *Core) startPlanner() {
	if p := &c.planner; !p.started {
		p.started, p.shape = true, 1
		for n := uint32(1); n <= c.maxSlave; n++ {
			p.touch(n)
		}
	}
}

// touch has a slave looked at again before the next decision.
func (p *planner) touch(n uint32) {
	for len(p.slaves) <= int(n) {
		p.slaves = append(p.slaves, planSlave{})
	}
	if ps := &p.slaves[n]; !ps.dirty {
		ps.dirty = true
		p.dirty = append(p.dirty, n)
	}
	p.changed()
}

// observe keeps the planner in step with what the allocator is told.
func (p *planner) observe(ev allocator.Event) {
	var id offer.SlaveID
	reshaped := true
	switch ev := ev.(type) {
	case allocator.Recovered:
		id, reshaped = ev.Slave, false
	case allocator.Answered:
		id, reshaped = ev.Slave, false
	case allocator.Used:
		id, reshaped = ev.Slave, false
	case allocator.Converted:
		id = ev.Slave
	case allocator.SlaveAdded:
		id = ev.Slave.ID
	case allocator.SlaveActive:
		id = ev.Slave
	case allocator.SlaveRemoved:
		id = ev.Slave
	case allocator.RoleSet, allocator.FrameworkUpdated, allocator.Requested:
	default:
		return
	}
	if reshaped {
		p.shape++
		p.changed()
	}
	if n, ok := registry.SlaveNumber(id); ok {
		p.touch(uint32(n))
	}
}

// refreshSlaves brings the index up to date with the slaves that have changed.
func (c *Core) refreshSlaves() {
	for len(c.planner.dirty) > 0 {
		c.refreshNext()
	}
}

func (c *Core) refreshNext() {
	p := &c.planner
	n := p.dirty[len(p.dirty)-1]
	p.dirty = p.dirty[:len(p.dirty)-1]
	ps, s := &p.slaves[n], c.slaves.get(n)
	wasOpen, wasFree := ps.open, ps.free
	p.free, p.unbooked = p.free.plus(ps.free, -1), p.unbooked.plus(ps.unbooked, -1)
	ps.dirty, ps.free, ps.unbooked = false, amounts{}, amounts{}
	ps.open = s != nil && s.allocated && s.offerable()
	if reserving := ps.open && slices.ContainsFunc(s.info.Resources, resource.Resource.Reserved); reserving != ps.reserving {
		ps.reserving = reserving
		if reserving {
			p.reserving++
		} else {
			p.reserving--
		}
	}
	if p.main != nil {
		p.main.moved = true
	}
	p.work += costRefresh
	var offered resource.Resources
	if ps.open {
		offered = c.inOffers(s, func(o *outstanding) bool { return o.grant == nil })
		ps.total, ps.free = amountsOf(s.info.Resources), amountsOf(p.alloc.Free(s.info.ID).Add(offered))
		ps.unbooked = ps.free
	}
	if ps.plan != nil && c.refreshPlanned(ps, s) {
		ps.unbooked = ps.free.min(amountsOf(ps.surplus(offered)))
	}
	p.free, p.unbooked = p.free.plus(ps.free, 1), p.unbooked.plus(ps.unbooked, 1)
	if moved := wasFree[0] != ps.free[0] || wasOpen != ps.open; moved {
		if wasOpen {
			p.byFree.Delete(freeKey(wasFree[0], n))
		}
		if ps.open {
			p.byFree.Set(freeKey(ps.free[0], n), struct{}{})
		}
	}
	p.noRoom = slices.DeleteFunc(p.noRoom, func(a amounts) bool { return ps.open && ps.free.covers(&a) })
}

// freeWith returns what is free on a slave if some of its offers come back.
func (c *Core) freeWith(s *slave, counts func(*outstanding) bool) resource.Resources {
	return c.planner.alloc.Free(s.info.ID).Add(c.inOffers(s, counts))
}

// inOffers returns what some of a slave's offers hold.
func (c *Core) inOffers(s *slave, counts func(*outstanding) bool) (held resource.Resources) {
	for _, number := range s.offers {
		if o, _ := c.offers.Get(number); counts(o) {
			held = held.Add(o.resources.NonShared())
		}
	}
	return held
}

// slavesWithRoom yields the slaves that may have room for a unit now: those with the fewest free
// cpus first, or those with the most.
func (c *Core) slavesWithRoom(u *unit, most bool, yield func(uint32) bool) {
	p := &c.planner
	if u.slave != 0 {
		if int(u.slave) < len(p.slaves) && p.slaves[u.slave].open {
			yield(u.slave)
		}
		return
	}
	if slices.ContainsFunc(p.noRoom, func(a amounts) bool { return u.amounts.covers(&a) }) {
		return
	}
	found, lowest := false, freeKey(u.amounts[0], 0)
	visit := func(key uint64, _ struct{}) bool {
		p.work++
		if key < lowest {
			return false
		}
		if !p.slaves[uint32(key)].free.covers(&u.amounts) {
			return true
		}
		found = true
		return yield(uint32(key))
	}
	if most {
		p.byFree.Reverse(visit)
	} else {
		p.byFree.Ascend(lowest, visit)
	}
	const remembered = 16
	if !found && len(p.noRoom) < remembered {
		p.noRoom = append(p.noRoom, u.amounts)
	}
}

// eachSlave yields the open slaves whose total could hold a unit, beginning after slave from.
func (c *Core) eachSlave(u *unit, from uint32, yield func(uint32) bool) {
	p := &c.planner
	first, count := int(from)+1, len(p.slaves)
	if u.slave != 0 {
		first, count = int(u.slave), 1
		if first >= len(p.slaves) {
			return
		}
	}
	for i := range count {
		n := (first + i) % len(p.slaves)
		p.work += i & 1
		if ps := &p.slaves[n]; ps.open && ps.total.covers(&u.amounts) && !yield(uint32(n)) {
			return
		}
	}
}
