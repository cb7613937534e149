package transport

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/message"
)

const (
	// leastSilence is how long a connection is silent before a new one is tried beside it.
	leastSilence = 7 * time.Second
	// catchUp is the time for a master that has only paused to send on the old connection too.
	catchUp = time.Second
)

// A timedReader knows how long its reader has been waiting for a byte. A frame that trickles in is no
// silence, and neither is the time in which nobody reads.
type timedReader struct {
	from   io.Reader
	opened time.Time
	began  atomic.Int64 // of the current read, in nanoseconds since opened, plus one; zero without a read
}

func (r *timedReader) Read(p []byte) (int, error) {
	r.began.Store(int64(time.Since(r.opened)) + 1)
	defer r.began.Store(0)
	return r.from.Read(p)
}

func (r *timedReader) waited() time.Duration {
	began := r.began.Load()
	if began == 0 {
		return 0
	}
	return time.Since(r.opened) - time.Duration(began-1)
}

// AwaitForgotten returns true once conn is dead although its master at addr lives, as when a firewall
// has forgotten it: conn misses two heartbeats, the master answers on a new connection, and conn stays
// silent. It returns false when ctx ends.
func (d Dialer) AwaitForgotten(ctx context.Context, addr string, conn *Conn, heartbeat func() time.Duration) bool {
	for {
		limit := max(leastSilence, 2*heartbeat())
		if left := limit - conn.socket.waited(); left > 0 {
			if !retry.Sleep(ctx, min(left, leastSilence)) { // the heartbeat may get shorter
				return false
			}
			continue
		}

		answered := d.answers(ctx, addr)
		if !retry.Sleep(ctx, catchUp) {
			return false
		}
		if answered && conn.socket.waited() >= limit {
			return true
		}
	}
}

// answers reports whether a master says who leads on a new connection.
func (d Dialer) answers(ctx context.Context, addr string) bool {
	nc, err := d.Dial(ctx, addr, Node)
	if err != nil {
		return false
	}
	conn := NewConn(nc, ConnConfig{})
	defer conn.Close()

	ctx, cancel := silence.Limit(ctx, dial.Timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	if conn.Send(message.Envelope{Message: &message.Watch{}}) != nil {
		return false
	}
	_, err = conn.Receive(nil)
	return err == nil
}
