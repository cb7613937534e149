package framework

import (
	"context"
	"time"
)

// A timer is a function that Session.After was given.
type timer struct {
	f       func(ctx context.Context, s *Session) error
	clock   *time.Timer // nil in a driver, and if it was due at once
	stopped bool        // under the handlers' mu
}

// clock takes the place of the machine's in a driver.
type clock struct {
	now   func() time.Time
	after func(d time.Duration, do func() error)
}

// Now returns the session's time: time.Now in production, and virtual time in
// framework/frameworktest. A scheduler that uses no other clock can be tested there through hours of
// delays.
func (s *Session) Now() time.Time {
	if s.clock != nil {
		return s.clock.now()
	}
	return time.Now()
}

// After calls f once, as a handler, when d has passed on the session's clock. An error or a panic in
// f ends the session. Use it instead of goroutines, time.AfterFunc and time.Sleep. F is not called
// once a handler has called stop, or after the session has ended. Timers do not survive the process.
// After may be called from any goroutine, also before Run.
func (s *Session) After(d time.Duration, f func(ctx context.Context, s *Session) error) (stop func()) {
	t := &timer{f: f}
	h := s.calls
	if s.clock != nil {
		s.clock.after(d, func() error { return h.fire(h.driven, t) })
	} else {
		h.arm(t, d)
	}
	return func() { h.stop(t) }
}

// arm starts a timer, if the session has not ended.
func (h *handlers) arm(t *timer, d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
	case d <= 0:
		h.due = append(h.due, t)
		h.nudge()
	default:
		t.clock = time.AfterFunc(d, func() { h.expired(t) })
		h.timers[t] = struct{}{}
	}
}

func (h *handlers) stop(t *timer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.stopped = true
	if t.clock != nil {
		t.clock.Stop()
		delete(h.timers, t)
	}
}

// expired queues a timer for the handlers' goroutine.
func (h *handlers) expired(t *timer) {
	h.mu.Lock()
	if _, waiting := h.timers[t]; waiting && !h.closed {
		delete(h.timers, t)
		h.due = append(h.due, t)
	}
	h.mu.Unlock()
	h.nudge()
}

// takeDue takes the timers that are due now.
func (h *handlers) takeDue() []*timer {
	h.mu.Lock()
	defer h.mu.Unlock()
	due := h.due
	h.due = nil
	return due
}

// fire runs a timer's function as a handler, unless it was stopped.
func (h *handlers) fire(ctx context.Context, t *timer) (err error) {
	h.mu.Lock()
	stopped := t.stopped
	t.stopped = true
	h.mu.Unlock()
	if stopped {
		return nil
	}

	h.watch.begin("After")
	defer h.watch.end()
	defer h.caught("After", &err)
	if err := t.f(ctx, h.s); err != nil {
		return &handlerError{method: "After", err: err}
	}
	return nil
}

// close stops all timers for good.
func (h *handlers) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for t := range h.timers {
		t.clock.Stop()
	}
	clear(h.timers)
	h.due = nil
}
