package planner

import "slices"

// want is some amounts until some time. If until is zero, no slave has the amounts free at all.
type want struct {
	amounts amounts
	until   moment
	// besideLentRoom is set for work that has failed without trying the room of an open plan. Work that
	// borrows such room may still fit.
	besideLentRoom bool
}

func (w *want) includes(o *want) bool {
	mayBorrow := o.besideLentRoom && w.until == never
	return w.amounts.covers(&o.amounts) && w.until >= o.until && !mayBorrow
}

// noRoom remembers the latest wants for which no slave has room, so that a long queue of similar
// demands costs one walk over the slaves.
type noRoom struct{ wants []want }

// rulesOut reports whether a want is at least as large as one that has failed.
func (r *noRoom) rulesOut(w want) bool {
	return slices.ContainsFunc(r.wants, func(failed want) bool { return w.includes(&failed) })
}

func (r *noRoom) remember(w want) {
	const most = 32
	r.wants = slices.DeleteFunc(r.wants, func(failed want) bool { return failed.includes(&w) })
	r.wants = append(r.wants[max(0, len(r.wants)-most):], w)
}

// forgetWithin forgets the wants that a changed slave with so much free may have room for.
func (r *noRoom) forgetWithin(free *amounts) {
	r.wants = slices.DeleteFunc(r.wants, func(w want) bool { return free.covers(&w.amounts) })
}

// forgetBooked forgets the wants that only bookings have kept out.
func (r *noRoom) forgetBooked() {
	r.wants = slices.DeleteFunc(r.wants, func(w want) bool { return w.until != 0 })
}
