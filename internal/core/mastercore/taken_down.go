package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// drainWindow stands in for the maintenance window of a drained slave that has none.
const drainWindow = 24 * time.Hour

// takenDown reports whether an operator has emptied the slave, and expects it back. Its absence then
// says nothing about the network, and it is given up only by name.
func (s *slave) takenDown() bool { return s.down() || s.drained && !s.info.Ephemeral }

// takenDownProblem describes such a slave while it is away. It is a notice until its window ends.
func (v *viewData) takenDownProblem(s *slave) offer.Problem {
	p := offer.Problem{Code: "slave-silent", Severity: offer.SeverityInfo, Kind: "slave", Subject: string(s.info.ID),
		Since: v.timeOf(s.silentSince), Message: "was taken down, and is away", Advice: "Start it when its maintenance is done."}
	if s.state == slaveUnreachable {
		p.Code, p.Since = "slave-unreachable", s.since
	}

	if s.windowHasEnded(p.Since, v.at) {
		p.Severity = offer.SeverityWarning
		p.Message = "was taken down, and is overdue"
		p.Advice = "Start it, or schedule a longer maintenance window. If it will not return, run: meros gone " + p.Subject
	}
	return p
}

// hasWindow reports whether a window was scheduled for a maintenance that began at since.
func (s *slave) hasWindow(since time.Time) bool {
	windowIsNear := s.maintenance != nil && s.maintenance.Unavailability.Start.Sub(since) < drainWindow
	return s.down() || windowIsNear
}

// windowHasEnded reports whether the time is over for a maintenance that began at since.
func (s *slave) windowHasEnded(since, now time.Time) bool {
	window := offer.Unavailability{Start: since, Duration: drainWindow}
	if s.hasWindow(since) {
		window = s.maintenance.Unavailability
	}
	return window.Duration > 0 && now.Sub(window.Start) >= window.Duration
}

// inMaintenance reports whether a slave is taken down, or draining to that end, and is not overdue.
func (c *Core) inMaintenance(s *slave) bool {
	draining := s.drain != nil && s.connected() && !s.info.Ephemeral
	if !s.exists() || s.replaced || !s.takenDown() && !draining {
		return false
	}
	return !s.windowHasEnded(c.maintenanceStart(s), c.now)
}

// maintenanceStart returns the time from which a slave's maintenance is counted.
func (c *Core) maintenanceStart(s *slave) time.Time {
	if s.state == slaveUnreachable {
		return s.since
	}
	return c.base.Add(time.Duration(s.suspendedAt))
}
