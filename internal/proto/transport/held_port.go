package transport

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
)

const (
	heldPortRetries = 10
	heldPortPause   = 50 * time.Millisecond
)

// ListenWhenFree calls listen again, for half a second, while its port is in use. A forked child
// holds its parent's sockets until it calls exec, even if the parent has closed them or was killed.
func ListenWhenFree(ctx context.Context, listen func() (net.Listener, error)) (net.Listener, error) {
	for try := 0; ; try++ {
		ln, err := listen()
		inUse := errors.Is(err, syscall.EADDRINUSE)
		if !inUse || try == heldPortRetries || !retry.Sleep(ctx, heldPortPause) {
			return ln, err
		}
	}
}
