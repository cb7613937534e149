package executor_test

import (
	"context"
	"errors"
	"log"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/offer"
)

// A podSleeper is a sleeper with the other optional methods.
type podSleeper struct{ sleeper }

// LaunchGroup gets a group's tasks together, so it could first prepare what they share.
func (e *podSleeper) LaunchGroup(ctx context.Context, s *executor.Session, tasks []offer.Task) error {
	for _, task := range tasks {
		if err := e.Launch(ctx, s, task); err != nil {
			return err
		}
	}
	return nil
}

// Shutdown reports the end of each task. The updates are delivered before Run returns.
func (e *podSleeper) Shutdown(ctx context.Context, s *executor.Session) error {
	for id := range e.stopTimer {
		if err := e.Kill(ctx, s, id, offer.KillPolicy{}); err != nil {
			return err
		}
	}
	return nil
}

// Run looks for optional methods at run time. An interface of them catches a misspelled one.
func ExampleShutdowner() {
	var ex interface {
		executor.Executor
		executor.GroupLauncher
		executor.Messenger
		executor.Shutdowner
	} = &podSleeper{sleeper{stopTimer: map[offer.TaskID]func(){}}}

	cfg, err := executor.FromEnvironment()
	if err != nil {
		log.Fatal(err)
	}
	switch err := executor.Run(context.Background(), cfg, ex); {
	case errors.Is(err, executor.ErrSlaveLost):
		log.Fatal("the slave did not come back, so nobody would hear of the tasks")
	case errors.Is(err, executor.ErrPanic):
		log.Fatal("a bug in this executor: ", err)
	case err != nil:
		log.Fatal(err)
	}
}
