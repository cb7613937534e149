package planner

import "slices"

// A trial changes shared state for the length of one calculation, such as "would this demand fit
// without that plan?". It is the only way to make a change that must not last. Trials may nest.
type trial struct{ undo []func() }

// inTrial returns the result of run, after taking back all that run has assumed. Other changes, such
// as a grant, stay.
func inTrial[T any](run func(*trial) T) T {
	var t trial
	result := run(&t)
	t.rollBack(0)
	return result
}

// onRollBack records how to take back a change that is more than one assignment.
func (t *trial) onRollBack(undo func()) { t.undo = append(t.undo, undo) }

// rollBack takes back all but the first keep changes, the latest first.
func (t *trial) rollBack(keep int) {
	for _, undo := range slices.Backward(t.undo[keep:]) {
		undo()
	}
	t.undo = t.undo[:keep]
}

// preserve gives a field its present value again when the trial ends. The field must not move
// meanwhile, as the elements of a growing slice do.
func preserve[T any](t *trial, field *T) {
	was := *field
	t.onRollBack(func() { *field = was })
}

// assume sets a field until the trial ends.
func assume[T any](t *trial, field *T, value T) {
	preserve(t, field)
	*field = value
}

// ignore leaves out the bookings of some plans, and the quota room that they keep.
func (t *trial) ignore(plans ...*plan) {
	for _, pl := range plans {
		assume(t, &pl.ignored, true)
	}
}

// ignoreOn ignores the plans of a slave that pass a test.
func (t *trial) ignoreOn(s *slave, test func(*plan) bool) {
	for _, b := range s.bookings {
		if test(b.plan) {
			t.ignore(b.plan)
		}
	}
}

// notDue takes away a plan's right to go before later plans, so that all other plans are in its way.
func (t *trial) notDue(pl *plan) { assume(t, &pl.start, never) }

// atPromises has plans start as late as they have promised.
func (t *trial) atPromises(plans []*plan) {
	for _, pl := range plans {
		assume(t, &pl.start, pl.promise)
	}
}

// ignoreAvoid lets a demand's units use the slaves that they would rather avoid.
func (t *trial) ignoreAvoid(d *demand) {
	for i := range d.units {
		assume(t, &d.units[i].prefer, d.units[i].prefer.withoutAvoid())
	}
}
