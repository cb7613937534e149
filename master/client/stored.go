package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// Log copies an attempt's output to w: from the file store if it is stored, and otherwise from its slave,
// as Output does. The Log methods of a launcher's job and of a controller's task return the reference.
//
// It waits up to Config.Timeout for an election and for the slave's return, and with Follow also for a
// task that is being launched. With Follow and without Ended, it fails once the leader has listed the
// task as unreachable for Config.Timeout. The error matches ErrNotFound if there is no such attempt.
func (c *Client) Log(ctx context.Context, ref offer.LogRef, w io.Writer, opts OutputOptions) error {
	if ref.Stored != "" {
		return c.storedLog(ctx, ref.Stored, w, opts)
	}
	if ref.Task == "" {
		return fmt.Errorf("log: no attempt has started: %w", ErrNotFound)
	}
	var task Task
	err := c.throughElection(ctx, func() (again bool, err error) {
		if task, err = c.findAttempt(ctx, ref); !errors.Is(err, ErrNotFound) {
			return mayBeElection(err), err
		}
		// A new leader knows a task only once its slave is back, which may have happened just now.
		slaves, err := c.slaves(ctx, "/slaves")
		if err != nil {
			return mayBeElection(err), err
		}
		task, err = c.findAttempt(ctx, ref)
		if errors.Is(err, ErrNotFound) {
			return opts.Follow || slices.ContainsFunc(slaves, isRecovering), err
		}
		return mayBeElection(err), err
	})
	if err != nil {
		return err
	}
	if opts.Follow && opts.Ended == nil {
		return c.followWhileReachable(ctx, task, w, opts)
	}
	return c.Output(ctx, task, w, opts)
}

// findAttempt is FindTask for a whole ID.
func (c *Client) findAttempt(ctx context.Context, ref offer.LogRef) (Task, error) {
	tasks, err := c.knownTasks(ctx, TaskFilter{Framework: ref.Framework, ID: ref.Task, Ended: true})
	switch {
	case err != nil:
		return Task{}, err
	case len(tasks) > 0:
		return findTask(string(ref.Task), tasks)
	}
	return c.findEnded(ctx, string(ref.Task), HistoryFilter{Framework: ref.Framework, ID: ref.Task})
}

func isRecovering(s Slave) bool { return s.State == "recovering" }

// mayBeElection reports whether an error could come from a leader's death.
func mayBeElection(err error) bool {
	return !final(err) && !errors.As(err, new(*SecurityError)) && !errors.As(err, new(*AmbiguousError))
}

// throughElection repeats try while that asks for it, for Config.Timeout, and returns its last error.
func (c *Client) throughElection(ctx context.Context, try func() (again bool, err error)) error {
	backoff := retry.Backoff{First: retryPause, Max: statePause}
	for begun := time.Now(); ; {
		again, err := try()
		if !again || time.Since(begun) >= c.cfg.Timeout {
			return err
		}
		if !backoff.Wait(ctx) {
			return ctx.Err()
		}
	}
}

func (c *Client) fileStore() *files.Client {
	return &files.Client{Transport: c, Patience: c.cfg.Timeout}
}

func (c *Client) storedLog(ctx context.Context, ref offer.FileRef, w io.Writer, opts OutputOptions) error {
	if opts.Warn == nil {
		return withoutWarn(opts, func(opts OutputOptions) error { return c.storedLog(ctx, ref, w, opts) })
	}
	stream := "stdout"
	if opts.Stderr {
		stream = "stderr"
	}
	tree, err := c.fileStore().Tree(ctx, ref)
	if err != nil {
		return fmt.Errorf("read the stored log: %w", err)
	}

	_, hasGap := tree.Find(stream + jobvars.GapSuffix)
	_, lost := tree.Find(stream + jobvars.LostSuffix)
	switch {
	case hasGap: // it may be in the tail
		opts.Warn(errGap)
	case lost && opts.Tail == 0:
		opts.Warn(ErrOutputLost)
	}
	return c.fileStore().CopyLog(ctx, tree, stream, "", opts.Tail, w)
}

// OpenFile opens a file among a command's stored outputs, by its path in the sandbox. The caller closes
// it. It waits up to Config.Timeout for a leader. The error matches ErrNotFound if outputs is empty, or
// has no such file.
func (c *Client) OpenFile(ctx context.Context, outputs offer.FileRef, name string) (io.ReadCloser, error) {
	if outputs == "" {
		return nil, fmt.Errorf("open %.200q: no outputs were stored: %w", name, ErrNotFound)
	}
	tree, err := c.trees.Get(outputs, func() (files.Tree, error) { return c.fileStore().Tree(ctx, outputs) })
	if err != nil {
		return nil, fmt.Errorf("open %.200q: %w", name, err)
	}
	entry, _ := tree.Find(path.Clean(name))
	if entry.Ref == "" { // a directory has none either
		return nil, &notFoundError{"file", name}
	}
	return c.fileStore().Open(ctx, entry.Ref)
}
