package client

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

// followWhileReachable is Output, but fails once the task has been unreachable for Config.Timeout.
func (c *Client) followWhileReachable(ctx context.Context, task Task, w io.Writer, opts OutputOptions) error {
	following, stop := context.WithCancel(ctx)
	out := &notingWriter{Writer: w}
	var gaveUp atomic.Bool
	var watch sync.WaitGroup
	defer watch.Wait()
	defer stop()

	watch.Go(func() {
		gaveUp.Store(c.awaitUnreachable(following, task, out))
		stop()
	})

	err := c.Output(following, task, out, opts)
	if err != nil && gaveUp.Load() && ctx.Err() == nil {
		return fmt.Errorf("follow the output of task %q: its slave %s has been unreachable for %v", task.ID, task.Slave, c.cfg.Timeout)
	}
	return err
}

// A notingWriter records that output has arrived.
type notingWriter struct {
	io.Writer
	wrote atomic.Bool
}

func (w *notingWriter) Write(p []byte) (int, error) {
	w.wrote.Store(true)
	return w.Writer.Write(p)
}

// awaitUnreachable returns true once the leader has listed a task as unreachable for Config.Timeout,
// and no output has arrived meanwhile. It returns false when ctx ends.
func (c *Client) awaitUnreachable(ctx context.Context, task Task, out *notingWriter) bool {
	var since time.Time
	for retry.Sleep(ctx, statePause) {
		unreachable, err := c.isUnreachable(ctx, task)
		switch {
		case err != nil: // only a leader's word counts
		case out.wrote.Swap(false) || !unreachable:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= c.cfg.Timeout:
			return true
		}
	}
	return false
}

// isUnreachable goes by the slave if the leader does not know the task, as after an election.
func (c *Client) isUnreachable(ctx context.Context, task Task) (bool, error) {
	tasks, err := c.knownTasks(ctx, TaskFilter{Framework: task.Framework, ID: task.ID, Ended: true})
	if err != nil {
		return false, err
	}
	if len(tasks) > 0 {
		return tasks[0].State == offer.Unreachable, nil
	}

	slaves, err := c.slaves(ctx, "/slaves?"+url.Values{"slave_id": {string(task.Slave)}}.Encode())
	return len(slaves) > 0 && slaves[0].State == "unreachable", err
}
