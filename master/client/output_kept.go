package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// errSlaveRemoved is why slaveOf finds no slave.
var errSlaveRemoved = errors.New("its machine was removed")

// keptOutput is Output for a task whose slave is gone.
func (c *Client) keptOutput(ctx context.Context, task Task, w io.Writer, opts OutputOptions) error {
	query := url.Values{"slave_id": {string(task.Slave)}, "framework_id": {string(task.Framework)}, "task_id": {string(task.ID)}, "stream": {"stdout"}}
	if opts.Stderr {
		query.Set("stream", "stderr")
	}
	var kept struct {
		Data []byte
		Cut  bool
	}
	if err := c.Do(ctx, http.MethodGet, "/history/output?"+query.Encode(), nil, &kept); errors.Is(err, ErrNotFound) {
		return fmt.Errorf("task %q ran on slave %s: %w, and the output is not in the file store: %w", task.ID, task.Slave, errSlaveRemoved, ErrNotFound)
	} else if err != nil {
		return err
	}
	start := 0
	if opts.Tail != 0 {
		start = len(kept.Data)
		for n := 0; n < opts.Tail && start > 0; n++ {
			start = bytes.LastIndexByte(kept.Data[:start-1], '\n') + 1
		}
	}
	if kept.Cut && start == 0 {
		opts.Warn(lossError(fmt.Sprintf("task %q: %v, and only a part of its output was kept: %d bytes", task.ID, errSlaveRemoved, len(kept.Data))))
	}
	_, err := w.Write(kept.Data[start:])
	return err
}
