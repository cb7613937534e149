package launcher

import (
	"context"
	"net/http"
	"strconv"

	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

// Hold keeps a job from starting until Release, and returns when that is stored. An attempt that runs
// goes on, and the next one waits. Like Release, Update, Requeue and SignalProcess it needs
// Config.Store, refuses a job that has ended, and for an array applies to each member.
func (l *Launcher) Hold(ctx context.Context, id string) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Hold, ID: id})
	return err
}

// Release undoes Hold, and Task.Held.
func (l *Launcher) Release(ctx context.Context, id string) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Release, ID: id})
	return err
}

// Update changes the priority or the time limit of a job that does not run. Of an array, members that
// run keep theirs until their next attempt. Submitting the job again as it was still does nothing.
func (l *Launcher) Update(ctx context.Context, id string, u job.Update) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Update, ID: id, Update: &u})
	return err
}

// Requeue kills the attempt of a running job, within its grace, and queues the job again. That uses
// up no retry, and holds even if the attempt succeeds before the kill reaches it.
func (l *Launcher) Requeue(ctx context.Context, id string) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Requeue, ID: id})
	return err
}

// SignalProcess sends a Unix signal to the tasks of a running job, at most once. Slaves do not confirm
// it. The error is ErrOutcomeUnknown if a failover has interrupted the call.
func (l *Launcher) SignalProcess(ctx context.Context, id string, s offer.Signal) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.SignalProcess, ID: id, UnixSignal: s})
	return err
}

// Skip lets a parked call go on past the difference that Job.Why shows: the stored input of the step
// stands, or the call need not reach the stored steps, waits and clean-ups that it has left out.
// Skipped steps are not cancelled, and skipped clean-ups still run after a failure. If the call is parked
// for a signal that does not decode, Skip drops that signal, and the wait begins again. If it is parked
// for a field, Skip is SkipField for this call alone.
//
// A call that is in a wait runs again at once. It goes on if the deployed code no longer has that wait,
// and otherwise waits until the same time as before.
func (l *Launcher) Skip(ctx context.Context, id string) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.Skip, ID: id})
	return err
}

// CancelWithoutCleanups is Cancel, but the clean-ups of the call and of its open descendants do not
// run. It refuses a call that has ended, is being cancelled, or has begun its clean-ups.
func (l *Launcher) CancelWithoutCleanups(ctx context.Context, id string) error {
	_, err := l.admin(ctx, queue.Admin{Op: queue.CancelWithoutCleanups, ID: id})
	return err
}

// requeue takes the parameter "attempt", which spares any other attempt.
func (a *api) requeue(r *http.Request) (any, error) {
	op := queue.Admin{Op: queue.Requeue}
	if query := r.URL.Query(); query.Has("attempt") {
		var err error
		if op.Attempt, err = strconv.Atoi(query.Get("attempt")); err != nil || op.Attempt < 1 {
			return nil, invalid("parameter attempt=%.40q: must be a number from 1", query.Get("attempt"))
		}
	}
	return a.change(func(ctx context.Context, id string) error {
		op.ID = id
		_, err := a.l.admin(ctx, op)
		return err
	})(r)
}

// changeWith is api.change for a request with a body.
func changeWith[T any](a *api, do func(context.Context, string, T) error) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		return a.change(func(ctx context.Context, id string) error {
			var body T
			if err := readBody(r, &body); err != nil {
				return err
			}
			return do(ctx, id, body)
		})(r)
	}
}
