package runloop

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A Core is a deterministic state machine. Step takes one event, and appends to out the effects
// that its shell must perform. Deadline is when the core next needs a tick; zero means never.
type Core[E, F any] interface {
	Step(now time.Time, ev E, out []F) []F
	Deadline() time.Time
}

// Config configures a Loop for events E and effects F. Core, Tick and Perform are required. All
// callbacks run on the loop's goroutine, so they may read the core.
type Config[E, F any] struct {
	Core Core[E, F]
	// Tick is the event that is stepped when Core.Deadline has come.
	Tick E
	// Perform carries out the effects of a batch of steps, in order. It must not keep the slice or
	// block: it starts slow work, which reports its result with Complete. An error ends the loop.
	Perform func(effects []F) error

	// Inbox bounds the events that wait; Post blocks at the bound. Defaults to 16,384.
	Inbox int
	// Batch bounds the events that are stepped before their effects are performed. Defaults to 1,024.
	Batch int
	// Now reads the clock. Defaults to time.Now.
	Now func() time.Time

	// Record, if not nil, sees every event with its time before it is stepped.
	Record func(now time.Time, ev E)
	// Settled, if not nil, is called after each batch or tick, also if it had no effects to perform.
	Settled func()
	// Between, if not nil, is called after all events taken from the inbox, before the loop ticks or
	// waits. A shell uses it to send the writes that it has held back for batching. See Waiting.
	Between func()
	// Busy, if not nil, receives the number of steps and the time that passed between two readings
	// of the clock. That time includes the other callbacks, but no waiting. It must be quick.
	Busy func(steps int, took time.Duration)
}

// A Loop feeds events to a core, one at a time, and performs its effects. Post, TryPost and Complete
// are safe for concurrent use.
type Loop[E, F any] struct {
	cfg  Config[E, F]
	wake chan struct{} // capacity 1: the inbox is not empty
	done chan struct{}

	mu      sync.Mutex
	inbox   []E
	space   *sync.Cond // signalled when the inbox has shrunk or the loop has ended
	stopped bool

	// Only Run's goroutine uses these.
	effects   []F       // not performed yet
	clockRead time.Time // the last reading of the clock
	steps     int       // since clockRead
}

// New returns a Loop that does nothing until Run.
func New[E, F any](cfg Config[E, F]) *Loop[E, F] {
	if cfg.Inbox <= 0 {
		cfg.Inbox = 16384
	}
	if cfg.Batch <= 0 {
		cfg.Batch = 1024
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	l := &Loop[E, F]{cfg: cfg, wake: make(chan struct{}, 1), done: make(chan struct{})}
	l.space = sync.NewCond(&l.mu)
	return l
}

// Run steps events until ctx ends, when it drops the queued events and returns nil, or until Perform
// returns an error. It may be called once. Only the calling goroutine touches the core.
func (l *Loop[E, F]) Run(ctx context.Context) error {
	defer l.stop()
	timer := time.NewTimer(idleWait)
	defer timer.Stop()

	var events []E
	for ctx.Err() == nil {
		events = l.swapInbox(events[:0])
		if err := l.stepInBatches(ctx, events); err != nil {
			return err
		}
		clear(events)
		if l.cfg.Between != nil {
			l.cfg.Between()
		}

		// The deadline is checked in every round, so a full inbox cannot delay it. Once ctx has ended
		// there is no tick: it could come between events that were posted together.
		now, wait := l.untilDeadline()
		if wait <= 0 && ctx.Err() == nil {
			l.step(now, l.cfg.Tick)
			if err := l.perform(); err != nil {
				return err
			}
			continue
		}

		timer.Reset(wait)
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-timer.C:
		}
	}
	return nil
}

// idleWait is how long the loop sleeps if the core has no deadline.
const idleWait = time.Hour

// clockEvery is how many events share one reading of the clock, which costs as much as a small step.
const clockEvery = 16

// stepInBatches steps events, and performs their effects after every Config.Batch of them.
func (l *Loop[E, F]) stepInBatches(ctx context.Context, events []E) error {
	for len(events) > 0 && ctx.Err() == nil {
		batch := events[:min(len(events), l.cfg.Batch)]
		events = events[len(batch):]

		var now time.Time
		for i, ev := range batch {
			if i%clockEvery == 0 {
				now = l.readClock()
			}
			l.step(now, ev)
		}
		if err := l.perform(); err != nil {
			return err
		}
	}
	return nil
}

// step gives the core one event, and collects its effects.
func (l *Loop[E, F]) step(now time.Time, ev E) {
	if l.cfg.Record != nil {
		l.cfg.Record(now, ev)
	}
	l.steps++
	l.effects = l.cfg.Core.Step(now, ev, l.effects)
}

// perform passes the collected effects to the shell.
func (l *Loop[E, F]) perform() (err error) {
	if len(l.effects) > 0 {
		err = l.cfg.Perform(l.effects)
		clear(l.effects)
		l.effects = l.effects[:0]
	}
	if err == nil && l.cfg.Settled != nil {
		l.cfg.Settled()
	}
	return err
}

// untilDeadline returns the present time, and how far the core's deadline is from it.
func (l *Loop[E, F]) untilDeadline() (now time.Time, wait time.Duration) {
	deadline := l.cfg.Core.Deadline()
	now = l.readClock()
	if deadline.IsZero() {
		return now, idleWait
	}
	return now, deadline.Sub(now)
}

// readClock returns the time, and reports the steps since the last reading to Config.Busy.
func (l *Loop[E, F]) readClock() time.Time {
	now := l.cfg.Now()
	if l.steps > 0 && l.cfg.Busy != nil {
		l.cfg.Busy(l.steps, now.Sub(l.clockRead))
	}
	l.clockRead, l.steps = now, 0
	return now
}

// swapInbox returns the queued events, and makes empty the new inbox.
func (l *Loop[E, F]) swapInbox(empty []E) []E {
	select {
	case <-l.wake: // it was for the events that are taken now
	default:
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	events := l.inbox
	l.inbox = empty
	if len(events) > 0 {
		l.space.Broadcast()
	}
	return events
}

func (l *Loop[E, F]) stop() {
	l.mu.Lock()
	l.stopped = true
	l.inbox = nil
	l.space.Broadcast()
	close(l.done) // under the lock, so that a caller who gets ErrStopped finds it closed
	l.mu.Unlock()
}

// ErrStopped is returned by Post when the loop has ended.
var ErrStopped = errors.New("runloop: stopped")

// Post queues an event. It waits while the inbox is full, which slows a fast peer down. It returns
// ctx's error or ErrStopped if the event was not queued.
func (l *Loop[E, F]) Post(ctx context.Context, ev E) error {
	return l.PostAll(ctx, []E{ev})
}

// PostAll queues events in order, as Post does, with one wake-up. It waits until the inbox is below
// its bound, and may then exceed the bound by len(evs).
func (l *Loop[E, F]) PostAll(ctx context.Context, evs []E) error {
	l.mu.Lock()
	if len(l.inbox) >= l.cfg.Inbox && !l.stopped {
		l.waitForSpace(ctx)
	}
	err := ctx.Err()
	if l.stopped {
		err = ErrStopped
	}
	if err != nil {
		l.mu.Unlock()
		return err
	}

	l.inbox = append(l.inbox, evs...)
	l.mu.Unlock()
	l.notify()
	return nil
}

// waitForSpace waits until the inbox has room, or ctx or the loop has ended. The caller holds l.mu.
func (l *Loop[E, F]) waitForSpace(ctx context.Context) {
	stopWatching := context.AfterFunc(ctx, func() {
		l.mu.Lock()
		l.space.Broadcast()
		l.mu.Unlock()
	})
	for len(l.inbox) >= l.cfg.Inbox && !l.stopped && ctx.Err() == nil {
		l.space.Wait()
	}
	stopWatching()
}

// TryPost queues an event unless the inbox is full or the loop has ended, and reports whether it did.
func (l *Loop[E, F]) TryPost(ev E) bool {
	l.mu.Lock()
	ok := !l.stopped && len(l.inbox) < l.cfg.Inbox
	if ok {
		l.inbox = append(l.inbox, ev)
	}
	l.mu.Unlock()
	if ok {
		l.notify()
	}
	return ok
}

// Complete queues the results of effects. It ignores the inbox's bound and never waits, so Perform
// may call it; the effects in flight bound their results. After the loop has ended it does nothing.
func (l *Loop[E, F]) Complete(evs ...E) {
	l.mu.Lock()
	ok := !l.stopped
	if ok {
		l.inbox = append(l.inbox, evs...)
	}
	l.mu.Unlock()
	if ok {
		l.notify()
	}
}

func (l *Loop[E, F]) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Waiting returns the number of events in the inbox.
func (l *Loop[E, F]) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.inbox)
}

// Done is closed when Run has returned.
func (l *Loop[E, F]) Done() <-chan struct{} { return l.done }

// Runner is a *Loop. Public types hold it as this interface, or their importers would compile the
// loop again.
type Runner[E any] interface {
	Run(ctx context.Context) error
	Post(ctx context.Context, ev E) error
	PostAll(ctx context.Context, evs []E) error
	TryPost(ev E) bool
	Complete(evs ...E)
	Waiting() int
	Done() <-chan struct{}
}
