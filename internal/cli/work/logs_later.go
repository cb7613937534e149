package work

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// A taskFeed returns the tasks that have started since its last call. Last means that no more will.
// A nil feed has none.
type taskFeed func(context.Context) (tasks []client.Task, last bool, err error)

// await returns the next tasks, or none at the end. It waits through a failover.
func (feed taskFeed) await(ctx context.Context, warn func(error)) ([]client.Task, error) {
	backoff := retry.Backoff{First: logPoll / 16, Max: logPoll}
	answered := true
	for feed != nil {
		if !backoff.Wait(ctx) {
			return nil, context.Cause(ctx)
		}
		tasks, last, err := feed(ctx)
		refusal, refused := errors.AsType[*client.Error](err)
		switch {
		case len(tasks) > 0 || err == nil && last:
			return tasks, nil
		case refused && slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, refusal.Status):
			return nil, err
		case err != nil && answered && ctx.Err() == nil:
			warn(fmt.Errorf("cannot look for new tasks, retrying: %w", err))
		}
		answered = err == nil
	}
	return nil, nil
}

// printAttempt copies the output of a task, and returns the next tasks as await does.
func (feed taskFeed) printAttempt(ctx context.Context, c *client.Client, task client.Task, w io.Writer, opts client.OutputOptions) ([]client.Task, error) {
	if feed == nil {
		return nil, copyOutput(ctx, c, task, w, opts)
	}

	var next []client.Task
	err := copyUnlessLeftBehind(ctx, c, task, w, opts, func(ctx context.Context) bool {
		var last bool
		next, last, _ = feed(ctx) // it is asked again
		return len(next) > 0 || last
	})

	switch {
	case len(next) > 0 && errors.Is(err, errLeftBehind):
		opts.Warn(fmt.Errorf("%w; following its retry, %s", err, next[0].ID))
		return next, nil
	case len(next) > 0 || err != nil:
		return next, err
	}
	return feed.await(ctx, opts.Warn)
}

var errLeftBehind = errors.New("its slave is unreachable")

// copyUnlessLeftBehind is Client.Output, which would wait for a dead slave forever. It fails with
// errLeftBehind once neither this command nor the leader reaches the slave, and the job has moved on.
func copyUnlessLeftBehind(ctx context.Context, c *client.Client, task client.Task, w io.Writer, opts client.OutputOptions, movedOn func(context.Context) bool) error {
	var troubled atomic.Bool // spares the leader a question each second while all is well
	warn := opts.Warn
	opts.Warn = func(err error) {
		troubled.Store(true)
		warn(err)
	}

	reading, stop := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer stop(nil)
	watch.Go(func() {
		for retry.Sleep(reading, logPoll) {
			if troubled.Load() && isOutOfReach(reading, c, task.Slave) && movedOn(reading) {
				stop(errLeftBehind)
			}
		}
	})

	err := copyOutput(reading, c, task, w, opts)
	if errors.Is(err, context.Canceled) && errors.Is(context.Cause(reading), errLeftBehind) {
		return fmt.Errorf("the rest of the output of task %q is missing: %w", task.ID, errLeftBehind)
	}
	return err
}

// copyOutput explains a refusal for an ended task. A slave forgets who owns a framework when it deletes
// the framework's last sandbox, and then refuses the task's owner too.
func copyOutput(ctx context.Context, c *client.Client, task client.Task, w io.Writer, opts client.OutputOptions) error {
	err := c.Output(ctx, task, w, opts)
	if refusal, refused := errors.AsType[*client.Error](err); refused && refusal.Status == http.StatusForbidden && task.State.Terminal() {
		return fmt.Errorf("%w; if you could read this output before, the slave has probably deleted the task's sandbox", err)
	}
	return err
}

func isOutOfReach(ctx context.Context, c *client.Client, id offer.SlaveID) bool {
	slave, err := c.FindSlave(ctx, string(id))
	return err == nil && (slave.State == "unreachable" || slave.State == "gone")
}

// laterTasks returns what --follow adds to the first tasks: an app's new instances, or a batch job's
// retries and members.
func (r *resolver) laterTasks(s *subject, first []client.Task, follow bool) taskFeed {
	seen, filter := map[offer.TaskID]bool{}, client.TaskFilter{Containing: lastPart(s.id), Ended: true}
	for _, t := range slices.Concat(s.tasks, first) {
		seen[t.ID], filter.Framework = true, t.Framework
	}
	switch {
	case follow && s.ongoing():
		return func(ctx context.Context) ([]client.Task, bool, error) {
			tasks, err := r.master.Tasks(ctx, filter)
			return slices.DeleteFunc(tasks, func(t client.Task) bool {
				if seen[t.ID] || !s.owns(t) {
					return true
				}
				seen[t.ID] = true
				return false
			}), false, err
		}
	case follow && s.kind == kindBatch && !s.ended:
		return func(ctx context.Context) ([]client.Task, bool, error) { return r.newAttempts(ctx, s, seen) }
	}
	return nil
}

// newAttempts is the feed of a batch job.
func (r *resolver) newAttempts(ctx context.Context, s *subject, seen map[offer.TaskID]bool) (tasks []client.Task, last bool, err error) {
	j, err := s.launcher.Get(ctx, s.id)
	if err != nil {
		return nil, false, err
	}
	attempts, err := s.launcher.Tasks(ctx, j, maxLogInstances)
	if err != nil {
		return nil, false, err
	}
	unseen := 0
	for _, a := range attempts {
		if seen[a.ID] {
			continue
		}
		unseen++
		found, err := r.findAttempt(ctx, a)
		if err != nil {
			return tasks, false, err
		}
		seen[a.ID], tasks = len(found) > 0, append(tasks, found...) // the leader may not list it yet
	}
	if unseen == 0 && j.Array != nil && len(attempts) == maxLogInstances {
		if r.memberLimit() == maxLogInstances {
			cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "no members are followed beyond the first %d", maxLogInstances)
		}
		return nil, true, nil
	}
	return tasks, j.State.Ended(), nil
}
