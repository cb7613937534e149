package launcher

import (
	"context"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
)

// The core is stepped on any goroutine, with Launcher.mu held. Its effects are performed only on the
// handlers' goroutine, by handle, which one timer brings about whenever something is due.

// leader returns the driver of the queue, or nil if there is no store or this instance stands by.
func (l *Launcher) leader() *leadership {
	if l.durable == nil {
		return nil
	}
	return l.durable.leader
}

// attach switches to a session. The lock is held.
func (l *Launcher) attach(s *framework.Session) {
	if l.session != s {
		l.session, l.timerAt = s, time.Time{} // the timer has ended with its session
		l.early = nil
		l.timerCount++
		l.sendBudgets()
	}
}

// ask steps the core with a user's event, and returns the core's refusal if there is one.
func (l *Launcher) ask(ev launchercore.Event) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.askLocked(ev)
}

func (l *Launcher) askLocked(ev launchercore.Event) error {
	err := l.stepCore(l.now(), ev)
	if err == nil && l.session == nil && l.durable == nil {
		l.early = append(l.early, ev)
	}
	l.schedule()
	return err
}

// stepCore adds the effects of an event to todo, except for a refusal, which it returns.
func (l *Launcher) stepCore(now time.Time, ev launchercore.Event) error {
	first := len(l.todo)
	l.todo = l.core.Step(now, ev, l.todo)
	if len(l.todo) > first {
		if r, is := l.todo[first].(launchercore.Refused); is {
			l.todo = slices.Delete(l.todo, first, first+1)
			return r.Refusal
		}
	}
	return nil
}

func (l *Launcher) step(ev launchercore.Event) { l.todo = l.core.Step(l.now(), ev, l.todo) }

// now is the session's time, except that it never goes back. It is zero before there is a session.
func (l *Launcher) now() time.Time {
	if l.session == nil {
		return time.Time{}
	}
	now := l.session.Now()
	if now.Before(l.lastNow) {
		l.skew += l.lastNow.Sub(now)
	}
	l.lastNow = now
	return l.latest()
}

// latest is the last result of now. It saves reading the clock several times for one event.
func (l *Launcher) latest() time.Time { return l.lastNow.Add(l.skew) }

// schedule sets the timer for the next thing that the handlers' goroutine has to do.
func (l *Launcher) schedule() {
	if l.session == nil || l.busy {
		return
	}
	at := l.core.Deadline()
	sooner := func(t time.Time) {
		if at.IsZero() || t.Before(at) {
			at = t
		}
	}
	if ld := l.leader(); ld.serving() {
		sooner(ld.queue.Deadline())
	}
	switch b := &l.ledger; {
	case len(l.todo) > 0 || b.answered || b.stored > 0:
		sooner(l.now())
	case !l.mayBeginBatch():
	case l.deliverAt.IsZero():
		sooner(l.now())
	default:
		sooner(l.deliverAt)
	}
	if !at.IsZero() {
		l.setTimer(at)
	}
}

// setTimer sets the one timer, unless it fires by then anyway.
func (l *Launcher) setTimer(at time.Time) {
	if !l.timerAt.IsZero() {
		if !at.Before(l.timerAt) {
			return
		}
		l.stopTimer()
	}
	l.timerAt = at
	l.timerCount++
	this := l.timerCount
	l.stopTimer = l.session.After(max(at.Sub(l.now()), 0), func(ctx context.Context, s *framework.Session) error {
		l.mu.Lock()
		if this != l.timerCount {
			l.mu.Unlock()
			return nil
		}
		l.timerAt = time.Time{}
		l.mu.Unlock()
		_, err := l.handle(ctx, s, launchercore.Tick{})
		return err
	})
}

// handle steps the core, and does what follows until nothing is left or an answer is needed. It runs
// on the handlers' goroutine. Last is the number of the last outcome up to those of the event.
func (l *Launcher) handle(ctx context.Context, s *framework.Session, ev launchercore.Event) (last uint64, err error) {
	l.mu.Lock()
	defer l.unlock()
	l.attach(s)
	l.busy = true
	defer func() {
		l.busy = false
		l.schedule()
	}()
	if _, due := ev.(launchercore.Tick); due {
		l.leader().tick()
	}
	l.step(ev)
	l.performAll()
	last = l.ledger.last()
	for l.deliverOutcomes(ctx) {
		l.performAll()
	}
	return last, l.checkBacklog()
}

// performAll performs the core's effects, including those that they lead to.
func (l *Launcher) performAll() {
	buffer := l.todo[:0]
	for len(l.todo) > 0 {
		e := l.todo[0]
		l.todo[0] = nil
		l.todo = l.todo[1:]
		l.perform(e)
	}
	l.todo = buffer
}
