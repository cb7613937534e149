package marathon

import (
	"context"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	postTimeout = 5 * time.Second
	postPause   = 10 * time.Second // after a failure
	maxCallback = 400              // bytes: it is part of a key
)

// checkCallback checks an address to which a client wants events to be posted.
func checkCallback(url string) *spec.Error {
	if len(url) > maxCallback {
		return spec.Invalid("/callbackUrl", "is %.100q: must have at most %d bytes", url, maxCallback)
	}
	if err := web.CheckURL(url); err != nil {
		return spec.Invalid("/callbackUrl", "is %.100q: %v", url, err)
	}
	return nil
}

// openCallback has a goroutine post events to an address.
func (m *Marathon) openCallback(url string, l *listener) bool {
	return m.crew.do(func(ctx context.Context) {
		poster := web.NewPoster(postTimeout)
		defer poster.Close()
		deliver(ctx, l, func(ctx context.Context, data []byte) error {
			if m.cfg.StrictCompat {
				data = eventWithoutExtensions(data)
			}
			err := poster.Post(ctx, url, "", "", data)
			if err != nil {
				m.log.Warn("failed to post an event to a subscriber", "url", url, "err", err)
			}
			return err
		}, func(ctx context.Context) { retry.Sleep(ctx, postPause) })
	})
}
