package inventory

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// The time between two lists.
const (
	// Urgent is for when work waits for a slave to report or for an operator's command.
	Urgent = 2 * time.Second
	// Routine finds the volumes of slaves that return late.
	Routine = 30 * time.Second
)

// A Poll decides when to ask for a list, with at most one query in flight. The zero value is idle.
type Poll struct {
	asking bool
	wanted bool
	at     time.Time
}

// Want asks for a query no later than at, or as soon after it as the one in flight is answered.
func (p *Poll) Want(at time.Time) {
	if !p.wanted || at.Before(p.at) {
		p.wanted, p.at = true, at
	}
}

// Begin reports whether the caller is to send a query now.
func (p *Poll) Begin(now time.Time) bool {
	if !p.wanted || p.asking || p.at.After(now) {
		return false
	}
	p.wanted, p.asking = false, true
	return true
}

// Answered ends the query in flight.
func (p *Poll) Answered() { p.asking = false }

// Sooner returns the earlier of a core's deadline and that of the poll. Zero means never.
func (p *Poll) Sooner(deadline time.Time) time.Time {
	if p.wanted && !p.asking && (deadline.IsZero() || p.at.Before(deadline)) {
		return p.at
	}
	return deadline
}

// Query returns a query without repetitions. It reorders its arguments.
func Query(roles []string, slaves []offer.SlaveID) offer.VolumeQuery {
	slices.Sort(roles)
	slices.Sort(slaves)
	return offer.VolumeQuery{Roles: slices.Compact(roles), Slaves: slices.Compact(slaves)}
}
