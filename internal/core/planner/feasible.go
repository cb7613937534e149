package planner

import (
	"slices"
	"time"
)

// parking holds the infeasible demands, which no pass looks at until slaves or quotas change.
type parking struct {
	demands []*demand  // may hold some that are not parked any more
	shape   shapeEpoch // in which the first of them was parked
	retryAt moment     // none is released before
}

// add parks a demand. declared is the number of all demands, which bounds the stale entries.
func (k *parking) add(d *demand, shape shapeEpoch, declared int) {
	if len(k.demands) == 0 {
		k.shape = shape
	} else if len(k.demands) > 2*declared+maxDepth {
		k.demands = slices.DeleteFunc(k.demands, func(o *demand) bool { return !o.parked })
	}
	d.parked = true
	k.demands = append(k.demands, d)
}

// outdated reports whether some demand was parked in an earlier epoch.
func (k *parking) outdated(shape shapeEpoch) bool { return len(k.demands) > 0 && k.shape != shape }

// release returns all parked demands. The more they are, the later the next release.
func (k *parking) release(now moment) (released []*demand) {
	k.retryAt = now + time.Duration(len(k.demands))*time.Millisecond
	for _, d := range k.demands {
		if d.parked {
			d.parked = false
			released = append(released, d)
		}
	}
	k.demands = nil
	return released
}

// checkFeasible reports whether a demand would fit the empty cluster and its role's limits. One
// that would not is parked.
func (p *Planner) checkFeasible(d *demand) bool {
	if d.memo.feasible == p.epoch.shape || d.waiting == 0 || d.planned > 0 {
		return true
	}
	if d.parked {
		return false
	}
	f, fits := p.fitEmpty(d, nil)
	if fits && p.reserving > 0 && p.quota.overLimit(d, chargeOfSlots(f.slots)) != "" { // its role's reservations count already
		if limited, ok := p.fitEmpty(d, p.quota.wholeLimits(d)); ok {
			f = limited
		}
	}
	switch {
	case fits && p.quota.overLimit(d, chargeOfSlots(f.slots)) == "" && p.quota.overReservable(d) == "":
		d.memo.feasible = p.epoch.shape
		return true
	case len(d.grants) > 0: // they count in its spread, and may come back
		return false
	case !fits && p.relaxPreferences(d):
		p.wake(p.now)
		return p.checkFeasible(d)
	}
	p.dropPlans(d)
	p.dequeue(d)
	p.parking.add(d, p.epoch.shape, p.demands)
	p.requeue(d.client)
	why := causeOverLimit
	if !fits {
		why = p.whyNoSlaveFits(d)
	} else if p.quota.overLimit(d, chargeOfSlots(f.slots)) == "" {
		why = causeLentRoom
	}
	if why == causeReserved {
		p.noteHolder(d, true)
	} else {
		p.setHolder(d, Holder{})
	}
	p.show(d, why, place{})
	return false
}

// fitEmpty places a demand's gang or next unit as if nothing ran, within rooms, which may be nil.
func (p *Planner) fitEmpty(d *demand, rooms []room) (*fit, bool) {
	f := p.newFit(d, nil, d.planSize(), p.totalOf)
	f.declined, f.rooms = true, rooms
	return f, f.pack(func(u *unit, yield func(uint32) bool) { p.eachSlave(u, 0, yield) })
}

func (p *Planner) whyNoSlaveFits(d *demand) cause {
	switch {
	case p.cluster.State().Recovering:
		return causeRecovering
	case p.missingResource(d) != "":
		return causeNoResource
	case p.anySlaveSuits(d, isBacklogged):
		return causeBacklog
	case p.anySlaveSuits(d, isUnfit):
		return causeUnfit
	case p.missingAbilities(d).Abilities != 0:
		return causeUnable
	case p.reserving > 0 && p.reserverOfAll(d) != "":
		return causeReserved
	}
	return causeTooLarge
}

// unpark queues the infeasible demands again after slaves or quotas have changed.
func (p *Planner) unpark() {
	if !p.parking.outdated(p.epoch.shape) || p.waitsFor(p.parking.retryAt) {
		return
	}
	for _, d := range p.parking.release(p.now) {
		p.enqueue(d)
		p.requeue(d.client)
		p.work.charge(costFit)
	}
}
