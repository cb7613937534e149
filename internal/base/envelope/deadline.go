package envelope

import "time"

// A Deadline is that of the context with which a function has started a child or a wait. Only the
// queue's clock counts, so the first child or wait of a context gives a duration, and later ones the time
// that the queue has made of it.
type Deadline struct {
	// In is the time that is left. It counts only if Due is zero.
	In time.Duration `json:"in,omitempty"`
	// Due is that of an Outcome or an Answer, in Unix nanoseconds.
	Due int64 `json:"due,omitempty"`
}

// Resolve returns the time at which the deadline passes. It returns 0 for nil.
func (d *Deadline) Resolve(now int64) int64 {
	const longest = 100 * MaxWaitTime // the sum must not overflow
	switch {
	case d == nil:
		return 0
	case d.Due > 0:
		return d.Due
	}
	return now + int64(min(max(d.In, 0), longest))
}
