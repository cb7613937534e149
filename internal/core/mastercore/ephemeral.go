package mastercore

import (
	"time"

	"slices"

	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An ephemeral slave is not expected to return, so its loss is only a notice. Work that waits for it
// has problems of its own, such as plan-held and a launcher's tasks-unreachable.
//
// Pruning it early takes more. Slaves store their own reservations, so only a leader that the slave
// has registered with knows that it has none. That leader marks it disposable when it is lost.

func isVolumeOrReservation(e resource.Resource) bool {
	return e.Volume != nil || slices.ContainsFunc(e.Reservations, func(r resource.Reservation) bool { return r.Type == resource.Dynamic })
}

// lossIsRoutine reports whether the slave is ephemeral, and nothing is known to be lost with it.
func (s *slave) lossIsRoutine() bool {
	if !s.info.Ephemeral || planner.InPool(&s.info) {
		return false
	}
	return !s.hasVolumes && !slices.ContainsFunc(s.info.Resources, isVolumeOrReservation)
}

// markUnreachableOp returns the command that records the loss of a slave.
func (c *Core) markUnreachableOp(s *slave) *registry.MarkUnreachable {
	return &registry.MarkUnreachable{ID: s.info.ID, At: c.now, Disposable: s.provesDisposable()}
}

func (s *slave) provesDisposable() bool {
	totalKnown := s.state == slaveRegistered && !s.reregisterPending && !s.hasOpenOperation()
	return totalKnown && s.lossIsRoutine()
}

// mayPruneEarly is false for a drained or deactivated slave, which would return as an active one.
func (s *slave) mayPruneEarly() bool { return s.disposable && !s.inactive }

// restartAllowance is how long a slave's clean stop is only a notice. A host's shutdown looks the same.
const restartAllowance = 45 * time.Second

// silenceSeverity is that of a slave that has been silent for a time, and is not unreachable yet.
func (s *slave) silenceSeverity(silent time.Duration) offer.Severity {
	if s.restarting && silent < restartAllowance || s.lossIsRoutine() {
		return offer.SeverityInfo
	}
	return offer.SeverityWarning
}
