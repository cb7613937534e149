package task

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

// A deadline that a function adds to its context is stored with the steps and waits that get that context.
// Every replay computes context.WithTimeout anew, so the first stored step or wait of a context tells the
// attempt when the deadline really passes.

// errStepExpired is the cause in the Error of a child whose context's deadline has passed.
var errStepExpired = fmt.Errorf("%w: %w", ErrTimeout, context.DeadlineExceeded)

// ownDeadlines are those that an attempt's function has added. The attempt's lock guards the map's values.
type ownDeadlines struct {
	// inherited is the deadline with which the function was called: that of Options.Timeout or of middleware.
	inherited time.Time
	began     time.Time
	byContext map[deadlineKey]*envelope.Deadline
}

// A deadlineKey is the same for a context and those that inherit its deadline.
type deadlineKey struct {
	at int64
	// done is nil unless the clock stands still, as under testing/synctest, where equal timeouts
	// give equal times.
	done <-chan struct{}
}

// honoursDeadlines is false for a call of release 14, which an upgrade would otherwise fail and undo. It
// accepts nil.
func (a *attempt) honoursDeadlines() bool {
	return a != nil && a.given.ChecksFields && !a.given.CarriedOver
}

// contextOfFunction follows the middleware. It accepts nil.
func (a *attempt) contextOfFunction(ctx context.Context) context.Context {
	if !a.honoursDeadlines() {
		return ctx
	}
	a.deadlines.began = time.Now()
	inherited, limited := ctx.Deadline()
	if limited && a.isWorkflow() {
		return hiddenDeadline{ctx}
	}
	a.deadlines.inherited = inherited
	return ctx
}

// A hiddenDeadline still ends at its deadline. If it showed that, context.WithTimeout would drop a later one.
type hiddenDeadline struct{ context.Context }

func (hiddenDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// takeDeadline returns the deadline that the function has added to ctx, or nil. The context that it returns
// is free of that deadline, because a replay must get through stored steps even after it has passed.
func (a *attempt) takeDeadline(ctx context.Context) (context.Context, *envelope.Deadline) {
	own := &a.deadlines
	at, limited := ctx.Deadline()
	if !limited || at.Equal(own.inherited) || !a.honoursDeadlines() {
		return ctx, nil
	}

	key := deadlineKey{at: at.UnixNano()}
	if time.Since(own.began) == 0 {
		key.done = ctx.Done()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if own.byContext == nil {
		own.byContext = map[deadlineKey]*envelope.Deadline{}
	}
	if own.byContext[key] == nil {
		left := max(time.Until(at), 0)
		own.byContext[key] = &envelope.Deadline{In: left.Round(time.Millisecond)}
	}
	return withValuesOf{Context: a, values: context.WithoutCancel(ctx)}, own.byContext[key]
}

// A withValuesOf ends with one context, and has the values of another.
type withValuesOf struct {
	context.Context
	values context.Context
}

func (c withValuesOf) Value(key any) any { return c.values.Value(key) }

// noteDue follows a step or a wait that is stored. The first time holds. It accepts a nil deadline.
func (a *attempt) noteDue(d *envelope.Deadline, due int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if d != nil && d.Due == 0 {
		d.Due = due
	}
}

// expiredWait is permanent, because every retry would get the stored answer.
func expiredWait(id string) error {
	return Permanent(fmt.Errorf("task: wait %q: %w", id, context.DeadlineExceeded))
}

// dueOfChild returns 0 for a child that is new.
func (a *attempt) dueOfChild(key string) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if known := a.ensureFamily().children[key]; known != nil {
		return known.Due
	}
	return 0
}
