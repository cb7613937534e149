package client

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/internal/api/tunnel"
)

const (
	// waitAfter is how long a follower polls before it waits on the slave. The end of a task breaks
	// off a held request with its connection, which a short task is spared.
	waitAfter = time.Second
	// longWait is how long the slave holds a request. It is well below chunkSilence.
	longWait = 10 * time.Second
)

// await is next for a reader at the end of a running task's output. The slave answers once there is
// more. A slave of release 14 answers at once, so the caller still pauses between requests.
func (r *outputReader) await(ctx context.Context) (data []byte, atEnd bool, err error) {
	select {
	case r.pacer.held <- struct{}{}:
		defer func() { <-r.pacer.held }()
	default:
		return r.next(ctx)
	}
	if r.opts.Ended == nil { // the caller has to ask the leader in between
		return r.request(ctx, r.path, statePause)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-r.opts.Ended:
			cancel(tunnel.ErrNotNeeded)
		case <-ctx.Done():
		}
	}()

	data, atEnd, err = r.request(ctx, r.path, longWait)
	if err != nil && errors.Is(context.Cause(ctx), tunnel.ErrNotNeeded) {
		return nil, true, nil
	}
	return data, atEnd, err
}
