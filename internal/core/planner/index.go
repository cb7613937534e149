package planner

import (
	"math"
	"slices"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// index finds slaves by what they have free.
type index struct {
	view      *view
	slaves    table[slave] // empty until the first demand
	refreshes uint64
	dirty     []uint32
	// byFree has the open slaves by freeKey: first those without GPUs, then those with.
	byFree         [2]ordered.Map[uint64, struct{}]
	free, unbooked amounts // sums over slaves
	booked         amounts // likewise
	smallest       amounts // no slave has less in total
	noRoom         noRoom
	matches        matchCache
	cursor         uint32   // where the next search for slaves to plan on begins
	reserving      int      // open slaves with reservations, which quotas may not apply to
	scheduled      []uint32 // open slaves with a maintenance window, ascending
}

// slave is what the planner knows of the slave with the same number.
type slave struct {
	version     uint64             // index.refreshes at its last refresh
	exact       resource.Resources // what free sums up
	total       amounts
	free        amounts // plain offers count as free
	unbooked    amounts // the part of free that no plan needs
	booked      amounts // the part of free that bookings add up to, whatever ends before they start
	rankSlot    uint32  // its index in every ranking; zero until it is ranked
	presence    Presence
	dirty       bool
	degraded    bool
	pooled      bool   // a pool removes it once it is empty
	sharesGPU   bool   // it offers shares of GPUs
	reserving   bool   // it is open and has reservations
	serves      bool   // a search has seen a service here
	turnEnds    moment // until when frameworks that come first in the fair order get plain offers of it
	holdAfter   moment // until when it rests from a hold that has failed
	bookings    []booking
	maintenance *offer.Unavailability // nil unless it is open and has a window
	future      *timeline             // while it is open and has bookings
}

func (s *slave) open() bool { return s.presence == Open }

// unchangedSince reports whether nothing has happened on the slave since it had a version.
func (s *slave) unchangedSince(version uint64) bool {
	return version != 0 && version == s.version && !s.dirty
}

func (s *slave) tier() int { return count(s.total[gpus] > 0 || s.sharesGPU) }

// freeKey orders slaves by their free cpus, and those with GPUs by their free GPUs first.
func freeKey(tier int, free *amounts, n uint32) uint64 {
	if tier == 0 {
		return uint64(min(free[cpus], math.MaxUint32))<<32 | uint64(n)
	}
	return uint64(min(free[gpus]/1000, 1<<8-1))<<56 | uint64(min(free[cpus], 1<<24-1))<<32 | uint64(n)
}

func (v *view) info(n uint32) *offer.Slave { return v.cluster.Slave(n).Slave }

func (x *index) started() bool { return len(x.slaves.rows) > 0 }

// start builds the index when it is first needed.
func (p *Planner) start() {
	if p.started() {
		return
	}
	p.slaves.ensure(0) // no slave has this number, so the table is never empty again
	p.smallest = amounts{maxAmount, maxAmount, maxAmount, maxAmount}
	p.invalidate(clusterReshaped)
	for n := range p.cluster.Slaves {
		p.Touch(n)
	}
}

// Touch has a slave looked at again, and asks for a pass.
func (p *Planner) Touch(n uint32) {
	p.markDirty(n)
	p.Changed()
}

// markDirty has a slave looked at again before the next decision. That leads to a pass if what is
// free there has changed.
func (x *index) markDirty(n uint32) {
	if !x.started() {
		return
	}
	if s := x.slaves.ensure(n); !s.dirty {
		s.dirty = true
		x.dirty = append(x.dirty, n)
	}
}

// Observe must see every event that the allocator gets.
func (p *Planner) Observe(ev allocator.Event) {
	if !p.started() {
		return
	}
	var id offer.SlaveID
	reshaped := true
	switch ev := ev.(type) {
	case allocator.Recovered:
		id, reshaped = ev.Slave, false
	case allocator.Answered:
		id, reshaped = ev.Slave, false
	case allocator.Used:
		id, reshaped = ev.Slave, false
	case allocator.SlaveUnavailable:
		id, reshaped = ev.Slave, false
	case allocator.Converted:
		id = ev.Slave
	case allocator.SlaveAdded:
		id = ev.Slave.ID
	case allocator.SlaveUpdated:
		id = ev.Slave.ID
	case allocator.SlaveActive:
		id = ev.Slave
	case allocator.SlaveRemoved:
		id = ev.Slave
	case allocator.FrameworkActive:
		if ev.Active {
			p.returned(ev.Framework)
		}
		p.mayLendAgain()
		return
	case allocator.Revived:
		p.noteGlance(ev.Framework)
		return
	case allocator.Suppressed, allocator.FrameworkRemoved:
		p.mayLendAgain()
		return
	case allocator.RoleSet, allocator.FrameworkUpdated, allocator.Requested:
	default:
		return
	}
	if reshaped {
		p.invalidate(clusterReshaped)
		p.Changed()
	}
	n, ok := registry.SlaveNumber(id)
	if !ok {
		return
	}
	p.markDirty(uint32(n))
	if reshaped {
		p.rankings.forget(p.slaves.at(uint32(n)))
	}
}

// mayLendAgain asks for a pass, because a role that takes no more plain offers may lend its guarantee.
func (p *Planner) mayLendAgain() {
	if p.cluster.State().Reclaims {
		p.Changed()
	}
}

// Offered must see every plain offer. It uses up what plans can spare, which a grant must not get too.
func (x *index) Offered(slave uint32) {
	if s := x.slaves.find(slave); s != nil && len(s.bookings) > 0 {
		x.markDirty(slave)
	}
}

// lookAtChanges refreshes the index between passes. Plain offers count as free, so their coming
// and going is worth a pass at once only if the last one has found them in its way.
func (p *Planner) lookAtChanges() {
	if p.pass.wantsOffers || p.pass.runs > 0 {
		p.Changed()
	}
	for len(p.dirty) > 0 && !p.pass.due {
		s := p.slaves.at(p.dirty[len(p.dirty)-1])
		was := s.exact
		p.refreshNext()
		if p.work.exhausted() || !s.open() || !s.exact.Equal(was) {
			p.Changed()
		}
	}
	p.wake(nextMultiple(p.now, idlePassEvery))
}

// Reclaim forgets the slaves that have left while there were no demands. Otherwise Run does that.
func (p *Planner) Reclaim() {
	if !p.active() {
		p.refresh()
	}
}

// refresh brings the index up to date with the slaves that have changed.
func (p *Planner) refresh() {
	for len(p.dirty) > 0 {
		p.refreshNext()
	}
}

func (p *Planner) refreshNext() {
	n := p.dirty[len(p.dirty)-1]
	p.dirty = p.dirty[:len(p.dirty)-1]
	s, is := p.slaves.at(n), p.cluster.Slave(n)
	was := *s
	p.refreshes++
	s.dirty, s.presence, s.free, s.unbooked, s.future, s.reserving = false, is.Presence, amounts{}, amounts{}, nil, false
	s.exact, s.version, s.degraded = nil, p.refreshes, is.Degraded
	s.maintenance = nil
	p.work.charge(costRefresh)
	if s.open() {
		s.maintenance = is.Maintenance
		s.exact, s.pooled = p.freeWith(n, isPlain), InPool(is.Slave)
		s.total, s.free = amountsOf(is.Resources), amountsOf(s.exact)
		s.sharesGPU = is.Resources.Scalar(resource.GPUShares) > 0
		s.unbooked, s.reserving = s.free, slices.ContainsFunc(is.Resources, resource.Resource.Reserved)
		p.smallest = p.smallest.min(s.total)
		if len(s.bookings) > 0 {
			s.future = p.futureOf(n)
			s.unbooked = p.roomNow(s, never, nil)
			p.alloc.Restrict(is.ID, p.exactRoomNow(n, nil, never, nil))
		}
	}
	s.booked = amounts{}
	for _, b := range s.bookings {
		b.plan.dirty = true
		s.booked = s.booked.plus(b.amounts, 1).min(s.free)
	}
	p.booked = p.booked.plus(s.booked, 1).plus(was.booked, -1)
	if s.serves && !was.free.covers(&s.free) {
		s.serves = false
		p.invalidate(serviceEnded)
	}
	if s.maintenance != nil || was.maintenance != nil {
		p.noteSchedule(n, s.maintenance != nil)
	}
	p.reserving += count(s.reserving) - count(was.reserving)
	p.free, p.unbooked = p.free.plus(s.free, 1).plus(was.free, -1), p.unbooked.plus(s.unbooked, 1).plus(was.unbooked, -1)
	if s.free != was.free || s.open() != was.open() || s.tier() != was.tier() {
		p.invalidate(freeChanged)
		if was.open() {
			p.byFree[was.tier()].Delete(freeKey(was.tier(), &was.free, n))
		}
		if s.open() {
			p.byFree[s.tier()].Set(freeKey(s.tier(), &s.free, n), struct{}{})
		}
	}
	if s.open() {
		p.noRoom.forgetWithin(&s.free)
	}
	departed := is.Presence == Closed && !is.Registered
	if departed && len(s.bookings) == 0 {
		p.rankings.release(s)
		p.slaves.remove(n)
	}
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

func isPlain(o Offer) bool { return o.Grant == nil }

// freeWith returns what is free on a slave if some of its offers come back.
func (v *view) freeWith(n uint32, counts func(Offer) bool) resource.Resources {
	return v.alloc.Free(v.info(n).ID).Add(v.inOffers(n, counts))
}

// inOffers returns what some of a slave's offers hold.
func (v *view) inOffers(n uint32, counts func(Offer) bool) (held resource.Resources) {
	v.cluster.Offers(n, func(o Offer) bool {
		if counts(o) {
			held = held.Add(o.Resources.NonShared())
		}
		return true
	})
	return held
}

// inUse returns how much of a scalar is taken on the slaves that are not closed, apart from plain offers.
func (x *index) inUse(name string) (sum resource.Scalar) {
	for _, r := range x.slaves.rows {
		if r.value.presence != Closed {
			x.view.work.charge(1)
			sum += x.view.info(r.number).Resources.Scalar(name) - r.value.exact.Scalar(name)
		}
	}
	return sum
}
