package planner

import (
	"slices"

	"github.com/meros-project/meros/offer"
)

// Launchers decline a slave from the start of its maintenance window to the end. So nothing is granted,
// planned or preempted there for that time.

// endOf returns when a maintenance window is over, or never.
func (c *clock) endOf(window *offer.Unavailability) moment {
	left := window.Start.Add(window.Duration).Sub(c.wall)
	if window.Duration == 0 || left > horizon {
		return never
	}
	return c.now + max(left, 0)
}

// inMaintenance reports whether a moment from now on lies in a window, which may be nil.
func (c *clock) inMaintenance(window *offer.Unavailability, at moment) bool {
	return window != nil && !window.Start.After(c.timeOf(at)) && at < c.endOf(window)
}

// awaitsMaintenance reports whether a window has begun, and then asks for a pass at its end.
func (c *clock) awaitsMaintenance(window *offer.Unavailability) bool {
	return c.inMaintenance(window, c.now) && c.waitsFor(c.endOf(window))
}

// noteSchedule keeps the list of slaves with a window up to date.
func (x *index) noteSchedule(n uint32, scheduled bool) {
	at, listed := slices.BinarySearch(x.scheduled, n)
	switch {
	case scheduled && !listed:
		x.scheduled = slices.Insert(x.scheduled, at, n)
	case listed && !scheduled:
		x.scheduled = slices.Delete(x.scheduled, at, at+1)
	}
}

// maintenanceInTheWay returns a slave that would serve a demand but for its maintenance, or zero. A
// demand that is blocked has found no plan on the other slaves, so a busy slave counts too.
func (p *Planner) maintenanceInTheWay(d *demand) uint32 {
	for _, n := range skim(&p.work, p.scheduled) {
		s := p.slaves.at(n)
		hasRoom := slices.ContainsFunc(d.units, func(u unit) bool { return u.waitsWithin(s.free) })
		begun := p.inMaintenance(s.maintenance, p.now)
		endless := p.endOf(s.maintenance) == never // it may begin before the slave has room
		inTheWay := begun && hasRoom || d.retry.blocked && (begun || endless)
		if inTheWay && p.mayUse(d, n) {
			return n
		}
	}
	return 0
}
