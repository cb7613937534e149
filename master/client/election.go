package client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/silence"
)

// recovering is the answer of a leader that waits for slaves or frameworks.
type recovering string

func (r recovering) Error() string { return string(r) }

// awaitsRecovery is the key of a context whose reads wait even without Config.AwaitRecovery.
type awaitsRecovery struct{}

// send returns a successful response, whose body the caller closes. It follows redirects to the
// leader, and waits as Config.AwaitRecovery asks.
func (c *Client) send(ctx context.Context, first endpoint, method, path string, body []byte) (*http.Response, error) {
	asked := c.cfg.AwaitRecovery != nil || ctx.Value(awaitsRecovery{}) != nil
	wait := asked && method == http.MethodGet && !c.direct
	begun := time.Now()
	// The leader ends the wait. This bound is for masters that keep electing.
	for wait && time.Since(begun) < 2*recovery.Window {
		resp, err := c.sendWithHeader(ctx, first, method, path, http.Header{recovery.Header: {"true"}}, body)
		reason, early := errors.AsType[recovering](err)
		if !early {
			return resp, err
		}
		silence.Progress(ctx)
		if c.cfg.AwaitRecovery != nil {
			c.cfg.AwaitRecovery(string(reason), time.Since(begun))
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return c.sendWithHeader(ctx, first, method, path, nil, body)
}

// markUnanswered puts a request in doubt whose connection failed, unless that came before the request.
func markUnanswered(err error) error {
	op, isOp := errors.AsType[*net.OpError](err)
	if isOp && op.Op == "dial" || errors.As(err, new(*SecurityError)) {
		return err
	}
	return doubt.Mark(err)
}
