// Package timelimit makes the context of a function task.
package timelimit

import (
	"context"
	"time"
)

// skew is how much earlier than the deadline a slave's stop signal for that deadline may arrive.
const skew = 10 * time.Millisecond

// Context returns a context that ends at the deadline, unless that is zero, or when stop is called.
// A slave asks a task to stop at its deadline, too. Stop lets the deadline win that race, so that a
// function can tell a timeout from a cancellation by the context's error.
func Context(parent context.Context, deadline time.Time) (ctx context.Context, stop context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if deadline.IsZero() {
		return ctx, cancel
	}
	ctx, release := context.WithDeadline(ctx, deadline)
	return ctx, func(cause error) {
		if time.Until(deadline) > skew {
			cancel(cause)
			release()
		}
	}
}
