package files

import (
	"context"
	"errors"
	"net/http"
	"time"
)

const watchEvery = 250 * time.Millisecond

var errReplaced = errors.New("another master leads")

// WhileLeading sends a request to a leader, and breaks it off, or the body of its answer, once replaced
// reports true. A leader that hangs or is cut off would otherwise hold a transfer for Silence.
func WhileLeading(req *http.Request, send func(*http.Request) (*http.Response, error), replaced func(context.Context) bool) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	go func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(watchEvery):
				if replaced(ctx) {
					cancel(errReplaced)
				}
			}
		}
	}()
	resp, err := send(req.WithContext(ctx))
	if err != nil {
		cancel(nil)
		return nil, err
	}
	body := resp.Body
	resp.Body = readCloser{body, func() { _ = body.Close(); cancel(nil) }}
	return resp, nil
}
