package planner

import (
	"slices"

	"github.com/meros-project/meros/offer"
)

// Launchers decline a slave from the start of its maintenance window to the end. So nothing is granted,
// planned or preempted there for that time.

// endOf returns when a maintenance window is over, or never.
func (p *Planner) endOf(window *offer.Unavailability) moment {
	left := window.Start.Add(window.Duration).Sub(p.wall)
	if window.Duration == 0 || left > horizon {
		return never
	}
	return p.now + max(left, 0)
}

// inMaintenance reports whether a moment from now on lies in a window, which may be nil.
func (p *Planner) inMaintenance(window *offer.Unavailability, at moment) bool {
	return window != nil && !window.Start.After(p.timeOf(at)) && at < p.endOf(window)
}

// awaitsMaintenance reports whether a window has begun, and then asks for a pass at its end.
func (p *Planner) awaitsMaintenance(window *offer.Unavailability) bool {
	return p.inMaintenance(window, p.now) && p.waitsFor(p.endOf(window))
}

// noteSchedule keeps the list of slaves with a window up to date.
func (p *Planner) noteSchedule(n uint32, scheduled bool) {
	at, listed := slices.BinarySearch(p.scheduled, n)
	switch {
	case scheduled && !listed:
		p.scheduled = slices.Insert(p.scheduled, at, n)
	case listed && !scheduled:
		p.scheduled = slices.Delete(p.scheduled, at, at+1)
	}
}

// maintenanceInTheWay returns a slave that would serve a demand but for its maintenance, or zero. A
// demand that is blocked has found no plan on the other slaves, so a busy slave counts too.
func (p *Planner) maintenanceInTheWay(d *demand) uint32 {
	for _, n := range skim(&p.work, p.scheduled) {
		s := p.slaves.at(n)
		hasRoom := slices.ContainsFunc(d.units, func(u unit) bool { return u.waiting() > 0 && s.free.covers(&u.amounts) })
		begun := p.inMaintenance(s.maintenance, p.now)
		endless := p.endOf(s.maintenance) == never // it may begin before the slave has room
		inTheWay := begun && hasRoom || d.retry.blocked && (begun || endless)
		if inTheWay && p.mayUse(d, n) {
			return n
		}
	}
	return 0
}
