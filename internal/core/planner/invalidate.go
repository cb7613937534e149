package planner

// A cached result is stored with the epoch in which it was computed, and holds while that epoch is
// the current one. Each kind of result has an epoch of its own type, so that they cannot be mixed up.
// Storing zero forgets a result.
type (
	tryEpoch     uint64 // a demand did not fit, or got no plan
	startEpoch   uint64 // a plan has no earlier start
	openingEpoch uint32 // a search for a plan is not worth repeating before its pause ends
	shapeEpoch   uint64 // what follows from the slaves' totals and the quotas: feasibility, areas
)

// epochs are the current epochs. Only invalidate changes them.
type epochs struct {
	tries    tryEpoch
	starts   startEpoch
	openings openingEpoch
	shape    shapeEpoch
}

// A change is an event that outdates cached results. What is cached for one slave is outdated by
// Touch instead.
type change uint8

const (
	passBegan       change = iota
	bookingsFreed          // a plan has left its slaves, or starts later
	planDropped            // and no other plan replaces it
	planAdvanced           // it starts earlier, so the plans behind it may too
	plansYielding          // a trial has moved plans to their promises, or left them out
	freeChanged            // on some slave
	serviceEnded           // which no search can foresee
	keptRoomFreed          // likewise
	clusterReshaped        // slaves, reservations, quotas or a framework's constraints have changed
)

// invalidate drops the cached results that a change can make wrong.
func (p *Planner) invalidate(c change) {
	e := &p.epoch
	switch c {
	case passBegan, bookingsFreed:
		e.tries++
	case planDropped, planAdvanced, freeChanged:
		e.starts++
	case plansYielding:
		p.noRoom.forgetBooked()
	case serviceEnded:
		e.openings++
	case keptRoomFreed:
		e.tries++
		e.starts++
		e.openings++
	case clusterReshaped:
		e.shape++
		e.openings++
	}
}
