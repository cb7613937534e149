package executor

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An Executor runs tasks. Its methods are called one at a time, in the order of the slave's
// requests, so they should return quickly. Do slow work in a goroutine that ends with ctx, which
// ends with Run. An error ends Run.
type Executor interface {
	// Launch starts a task. Report its status with Session.Update: at least that it runs, and how it
	// ended. In an executor that is a function, task.MaxCompletion is what is left of it.
	Launch(ctx context.Context, s *Session, task offer.Task) error
	// Kill ends a task. The policy is the kill request's, or else the task's. Report the end with
	// Session.Update.
	Kill(ctx context.Context, s *Session, task offer.TaskID, policy offer.KillPolicy) error
}

// A Shutdowner is asked to end all its tasks. When it returns, its updates are delivered and Run
// returns nil. The slave kills the executor after its grace period. For an Executor that is not a
// Shutdowner, ctx just ends.
type Shutdowner interface {
	Shutdown(ctx context.Context, s *Session) error
}

// A Messenger gets the bytes that its framework sends. They may be lost.
type Messenger interface {
	Message(ctx context.Context, s *Session, data []byte) error
}

// A GroupLauncher gets the tasks of a launch group together. Without it each is launched by itself.
type GroupLauncher interface {
	LaunchGroup(ctx context.Context, s *Session, tasks []offer.Task) error
}

// Errors that Run returns.
var (
	// ErrSlaveLost says that the slave did not come back within the recovery timeout.
	ErrSlaveLost = errors.New("executor: the slave did not reconnect")
	// ErrPanic says that a method of the Executor has panicked.
	ErrPanic = errors.New("executor: panic")
)

// errShutdown ends the handler when the executor was told to shut down.
var errShutdown = errors.New("shut down")

// dropExpired reports tasks as dropped if their launch is too old. Otherwise it takes the launch's
// age off their time limits.
func (s *Session) dropExpired(sent time.Time, tasks []offer.Task) bool {
	if sent.IsZero() {
		return false
	}
	age := max(time.Since(sent), 0)
	expired := s.cfg.LaunchExpiry > 0 && age > s.cfg.LaunchExpiry
	for i := range tasks {
		if t := &tasks[i]; expired {
			// The status is valid and small, so Update cannot refuse it.
			_ = s.Update(offer.Status{TaskID: t.ID, State: offer.Dropped, Reason: offer.ReasonSlaveDisconnected,
				Message: fmt.Sprintf("the launch expired: it took %v to reach its executor", age.Round(time.Millisecond))})
		} else if t.MaxCompletion > 0 {
			t.MaxCompletion = max(t.MaxCompletion-age, 1)
		}
	}
	return expired
}

// catchPanic turns a panic of the user's code into an error. It is deferred.
func catchPanic(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: %v\n%s", ErrPanic, p, debug.Stack())
	}
}

// handle calls the Executor for one order.
func (s *Session) handle(ctx context.Context, ex Executor, m message.Message) (err error) {
	defer catchPanic(&err)
	switch m := m.(type) {
	case *message.ExecutorSubscribed:
		if x, ok := ex.(executorhost.Rejoiner); ok && s.trusted {
			x.Rejoined()
		}
	case *message.ExecutorLaunch:
		tasks := s.remember(m.Tasks)
		if !s.trusted {
			tasks = plain.Clone(tasks) // decoded tasks share what is equal
		}
		if g, ok := ex.(GroupLauncher); ok && m.Group && len(tasks) > 0 {
			if s.dropExpired(m.Sent, tasks) {
				return nil
			}
			return g.LaunchGroup(ctx, s, tasks)
		}
		for i := range tasks {
			if s.dropExpired(m.Sent, tasks[i:i+1]) {
				continue
			}
			if err := ex.Launch(ctx, s, tasks[i]); err != nil {
				return err
			}
		}
	case *message.ExecutorKill:
		policy := s.policyOf(m.Task)
		if m.Policy != nil {
			policy = *m.Policy
		}
		return ex.Kill(ctx, s, m.Task, policy)
	case *message.ExecutorMessage:
		if x, ok := ex.(Messenger); ok {
			return x.Message(ctx, s, m.Data)
		}
	case *message.ExecutorStop:
		if x, ok := ex.(Shutdowner); ok {
			if err := x.Shutdown(ctx, s); err != nil {
				return err
			}
		}
		return errShutdown
	}
	return nil
}
