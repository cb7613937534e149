// Package retry provides the pauses of shells: a sleep that ends with its context, and exponential
// backoff. The caller keeps its loop, and decides which errors are final and how much jitter to add.
package retry

import (
	"cmp"
	"context"
	"time"
)

// Sleep waits for d. It reports false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// A Backoff yields delays that double from First up to Max. Both must be positive. It is not safe
// for concurrent use.
type Backoff struct {
	First, Max time.Duration

	doubled time.Duration // twice the last delay; zero before the first
}

// Peek returns the next delay without using it up.
func (b *Backoff) Peek() time.Duration { return min(cmp.Or(b.doubled, b.First), b.Max) }

// Next returns the next delay, and doubles the one after it.
func (b *Backoff) Next() time.Duration {
	delay := b.Peek()
	b.doubled = 2 * delay
	return delay
}

// Wait sleeps for the next delay. It reports false if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Reset makes First the next delay.
func (b *Backoff) Reset() { b.doubled = 0 }
