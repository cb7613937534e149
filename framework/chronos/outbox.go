package chronos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	// maxNotices is how many notices wait for their first attempt in an outbox, and how many for
	// another. More are logged and lost.
	maxNotices = 1000

	// A temporary failure is retried after a delay that doubles from firstRetry to longestRetry.
	firstRetry   = 5 * time.Second
	longestRetry = 15 * time.Minute
	retryFor     = 24 * time.Hour

	// overdueAfter is how long a notice may wait before that is a problem.
	overdueAfter = 30 * time.Second
)

// A temporaryError is a failure to deliver a notice that may pass by itself.
type temporaryError struct {
	error
	to []string // the owners who have not got the notice
}

func (e *temporaryError) Unwrap() error { return e.error }

// A delivery is a notice on its way to one Notifier.
type delivery struct {
	notice     Notice
	first, due time.Time
	delay      time.Duration // before the latest attempt
}

// An outbox delivers notices to one Notifier, so that a silent server delays no other.
type outbox struct {
	to    Notifier
	queue chan Notice
	log   *slog.Logger
	// turn is a lock that is held during Notify. Outboxes may share it.
	turn chan struct{}
	// report is called after each attempt, with the result of failingSince.
	report func(d *delivery, err error, failingSince time.Time)

	// Only run uses the remaining fields.
	retries     []delivery // by due time
	pausedUntil time.Time  // as the server has asked with Retry-After
	lostSince   time.Time  // of the first notice that was given up since the last delivery
}

func newOutbox(to Notifier, log *slog.Logger) *outbox {
	return &outbox{to: to, queue: make(chan Notice, maxNotices), log: log, turn: make(chan struct{}, 1),
		report: func(*delivery, error, time.Time) {}}
}

func (o *outbox) add(notice Notice) {
	switch {
	case len(notice.To) == 0 && kindOf(o.to) == mailKind: // sending nothing must not count as a delivery
	case len(o.queue) >= notice.places():
		o.log.Warn("dropping a notification: too many are waiting", "subject", notice.Subject)
	default:
		o.queue <- notice // effects are performed one at a time, so there is room
	}
}

// places is how long a list may be for the notice to join it. Failures must not be crowded out by
// successes, or by the misses of all jobs after an outage.
func (n *Notice) places() int {
	switch {
	case n.Succeeded:
		return maxNotices / 2
	case n.Missed:
		return maxNotices * 9 / 10
	}
	return maxNotices
}

// run returns nil when ctx ends. It returns a Notifier's panic, which the program could not recover.
func (o *outbox) run(ctx context.Context) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("chronos: Notifier.Notify: panic: %v\n%s", cause, debug.Stack())
		}
	}()
	defer o.logUnsent()

	for retry.Sleep(ctx, time.Until(o.pausedUntil)) {
		var due <-chan time.Time
		if len(o.retries) > 0 {
			due = time.After(time.Until(o.retries[0].due))
		}

		var d delivery
		select {
		case <-ctx.Done():
			return nil
		case d.notice = <-o.queue:
			d.first = time.Now()
		case <-due:
			d = o.retries[0]
			o.retries = o.retries[1:]
		}

		err := o.send(ctx, d.notice)
		if ctx.Err() != nil { // a shutdown is no failure of the Notifier
			if err != nil {
				o.retries = append(o.retries, d)
			}
			return nil
		}
		o.settle(d, err)
		o.report(&d, err, o.failingSince())
	}
	return nil
}

func (o *outbox) logUnsent() {
	if n := len(o.queue) + len(o.retries); n > 0 {
		o.log.Warn("dropping unsent notifications: Chronos is stopping", "notifier", kindOf(o.to), "count", n)
	}
}

func (o *outbox) send(ctx context.Context, notice Notice) error {
	o.turn <- struct{}{}
	defer func() { <-o.turn }()

	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return o.to.Notify(ctx, plain.Clone(notice))
}

// settle records the result of an attempt, and schedules another after a temporary failure.
func (o *outbox) settle(d delivery, err error) {
	partial, isPartial := errors.AsType[*recipientsError](err)
	if err == nil || isPartial && partial.delivered {
		o.lostSince = time.Time{}
	}
	if err == nil {
		return
	}

	temporary, isTemporary := errors.AsType[*temporaryError](err)
	if !isTemporary || time.Since(d.first) > retryFor || len(o.retries) >= d.notice.places() {
		o.log.Warn("failed to send a notification", "subject", d.notice.Subject, "err", err)
		ownersToBlame := isPartial && !partial.serverFailed
		if !ownersToBlame && o.lostSince.IsZero() {
			o.lostSince = d.first
		}
		return
	}

	d.notice.To = temporary.to
	d.delay = min(max(2*d.delay, firstRetry), longestRetry)
	wait := d.delay
	var throttled interface{ RetryAfter() time.Duration }
	if errors.As(err, &throttled) {
		o.pausedUntil = time.Now().Add(throttled.RetryAfter())
		wait = max(wait, throttled.RetryAfter())
	}
	d.due = time.Now().Add(wait)

	o.log.Warn("failed to send a notification; will retry", "subject", d.notice.Subject, "in", wait, "err", err)
	at, _ := slices.BinarySearchFunc(o.retries, d.due, func(d delivery, t time.Time) int { return d.due.Compare(t) })
	o.retries = slices.Insert(o.retries, at, d)
}

// failingSince returns the time of the oldest notice that is lost or overdue, or zero.
func (o *outbox) failingSince() time.Time {
	since := o.lostSince
	pause := max(time.Until(o.pausedUntil), 0) // nothing is reported during it
	for _, d := range o.retries {
		isOldest := since.IsZero() || d.first.Before(since)
		if isOldest && time.Since(d.first)+pause >= overdueAfter {
			since = d.first
		}
	}
	return since
}
