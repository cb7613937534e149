// Package leader has what the leading instances of the bundled frameworks share. A [Term] loads and
// writes the store for one session, and a [Loop] drives a core during it. The launcher uses
// neither. Chronos has a loop of its own, because its core follows the wall clock.
package leader

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
)

// A Loop steps a core, performs its effects in order, and ticks it when it asks. It is safe for
// concurrent use once its exported fields are set.
type Loop[Event, Effect any] struct {
	Term *Term
	Core interface {
		Step(now time.Time, ev Event, out []Effect) []Effect
		Deadline() time.Time
	}
	Tick Event
	// Perform is called without the lock, so it may call Step and View.
	Perform func(Effect)
	// Idle, if not nil, is called without the lock when all effects of a step are performed.
	Idle func()

	mu         sync.Mutex
	todo       []Effect
	busy       bool          // a goroutine is performing todo
	last       time.Time     // the session's time when it was last read
	skew       time.Duration // how far the core's time is ahead of it, because it was set back
	timerAt    time.Time     // zero if no timer is set
	timerCount uint64        // tells the present timer from stopped ones
	stopTimer  func()
}

// Step steps the core. The first caller performs all effects, also those of later steps.
func (l *Loop[Event, Effect]) Step(ev Event) {
	if l.step(ev) && l.Idle != nil {
		l.Idle()
	}
}

func (l *Loop[Event, Effect]) step(ev Event) (performed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Term.hasEnded() {
		return false
	}
	l.todo = l.Core.Step(l.now(), ev, l.todo)
	if l.busy {
		return false
	}
	l.busy = true
	for len(l.todo) > 0 && !l.Term.hasEnded() {
		e := l.todo[0]
		clear(l.todo[:1])
		l.todo = l.todo[1:]
		l.performUnlocked(e)
	}
	l.todo, l.busy = nil, false
	l.setTimer()
	return true
}

// View calls look between two steps.
func (l *Loop[Event, Effect]) View(look func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	look()
}

func (l *Loop[Event, Effect]) performUnlocked(e Effect) {
	l.mu.Unlock()
	defer l.mu.Lock()
	l.Perform(e)
}

// now is the session's time, except that it never goes back.
func (l *Loop[Event, Effect]) now() time.Time {
	now := l.Term.session.Now()
	if now.Before(l.last) {
		l.skew += l.last.Sub(now)
	}
	l.last = now
	return now.Add(l.skew)
}

func (l *Loop[Event, Effect]) setTimer() {
	at := l.Core.Deadline()
	if at.IsZero() || l.Term.hasEnded() || !l.timerAt.IsZero() && !at.Before(l.timerAt) {
		return
	}
	if !l.timerAt.IsZero() {
		l.stopTimer()
	}
	l.timerAt = at
	l.timerCount++
	this := l.timerCount
	l.stopTimer = l.Term.session.After(max(at.Sub(l.now()), 0), func(context.Context, *framework.Session) error {
		l.mu.Lock()
		present := this == l.timerCount
		if present {
			l.timerAt = time.Time{}
		}
		l.mu.Unlock()
		if present {
			l.Step(l.Tick)
		}
		return nil
	})
}

// Callbacks keeps the functions that wait for a core's answers, by token. The zero value is ready,
// and is safe for concurrent use.
type Callbacks[F any] struct {
	mu      sync.Mutex
	last    uint64
	waiting map[uint64]F
	closed  bool
}

// Add returns the token of f, or zero after Close.
func (c *Callbacks[F]) Add(f F) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return 0
	}
	if c.waiting == nil {
		c.waiting = map[uint64]F{}
	}
	c.last++
	c.waiting[c.last] = f
	return c.last
}

// Take removes and returns the function of a token, or nil.
func (c *Callbacks[F]) Take(token uint64) F {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.waiting[token]
	delete(c.waiting, token)
	return f
}

// Close removes and returns all functions, the oldest first.
func (c *Callbacks[F]) Close() (all []F) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, token := range slices.Sorted(maps.Keys(c.waiting)) {
		all = append(all, c.waiting[token])
	}
	c.closed, c.waiting = true, nil
	return all
}
