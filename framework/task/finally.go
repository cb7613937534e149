package task

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
)

// oldLauncherDelay is how long a call waits before it asks again for a launcher that knows final calls.
const oldLauncherDelay = 10 * time.Second

// Finally names a call of f as a final call of the function that ctx belongs to. It runs however that
// function's call ends: after a success, a failure, a cancellation or its deadline, and after any clean-ups.
// Use it to notify or to release, and [Function.OnFailure] to undo. It learns of the end from [Ending].
//
// Finally first returns ErrSuspended, as OnFailure does, and its id and input have the same rules.
// Final calls are retried and limited in time like clean-ups, and run one at a time, the last
// first. The call ends after them, and its outcome does not depend on theirs. It can still be
// retried. Each further end then makes new final calls, with IDs of their own.
//
// A stored final call lasts through [Continue], unless a later round replaces it by naming its id. A deploy
// may add or remove Finally anywhere in a [Workflow].
func (f *Function[In, Out]) Finally(ctx context.Context, id string, in In) error {
	a := attemptOf(ctx)
	if a == nil {
		return f.wrap(id, errors.New("only a running function can name a final call"))
	}
	if run, ok := a.host.(*inlineJob); ok {
		run.inline.define(f.def)
	}

	final, err := a.newFinal(ctx, f.def, id, f.cleanupMaker(in))
	switch {
	case err != nil:
		err = f.wrap(id, err)
		a.refuse(err)
		return err
	case final == nil:
		return nil
	}
	a.suspend(pause{again: true, final: final})
	return f.wrap(id, ErrSuspended)
}

// newFinal returns nil if the final call is stored.
func (a *attempt) newFinal(ctx context.Context, def *definition, id string, makeTask taskMaker) (*envelope.Child, error) {
	if err := envelope.ValidateName("the ID of a final call", id); err != nil {
		return nil, Permanent(err)
	}
	key := envelope.FinalKey(id, 1)
	if again := a.noteReached(storedID{cleanup: true, id: key}); again {
		return nil, Permanent(fmt.Errorf("%w: the final call %q is named twice, and would run only once; "+
			"give each an ID of its own", launcher.ErrIDReused, id))
	}
	if slices.Contains(a.given.Finals, id) {
		return nil, nil
	}

	// Release 14 reads a report without its final call. The function would run again at once, for ever.
	if !a.given.TakesFinals && !a.given.ChecksFields && !a.given.NoParking {
		return nil, RetryAfter(oldLauncherDelay, errors.New("Finally waits for a launcher of release 15 or later"))
	}
	encoded, err := a.encodeCleanup(ctx, key, makeTask)
	return &envelope.Child{Key: id, Task: encoded, Workflow: def.workflow}, err
}

// Ending returns, inside a final call, what [Function.Wait] will return for the call that has named it with
// [Function.Finally]. Out is that call's type of result, or any. If that call has not succeeded,
// the error is an *Error, which matches ErrKilled after a cancellation and ErrTimeout after the
// deadline. Return any other error.
func Ending[Out any](ctx context.Context) (Out, error) {
	a := attemptOf(ctx)
	if a == nil || a.given.Ending == nil {
		var none Out
		return none, Permanent(errors.New("task: Ending: the calling function is no final call; name it with Finally"))
	}
	o := a.given.Ending
	return decodeOutcome[Out](ctx, o.Function, o.Key, o, a.checkDependencyResult)
}
