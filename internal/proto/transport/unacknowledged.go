package transport

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
)

// MaxUnacknowledged is the time after which a scheduler gives up its side too. A shorter
// time would start failover timeouts during partitions that the connection survives.
const MaxUnacknowledged = 75 * time.Second

// BoundUnacknowledged makes a TCP connection fail once sent data has stayed unacknowledged for 75 s.
// Keepalive does not cover that case, and the kernel's own limit is about 16 minutes. It does
// nothing to other connections, or outside Linux.
func (c *Conn) BoundUnacknowledged() { boundUnacknowledged(c.nc) }

func boundUnacknowledged(nc net.Conn) {
	switch c := nc.(type) {
	case *tls.Conn:
		boundUnacknowledged(c.NetConn())
	case *ca.Conn:
		boundUnacknowledged(c.Conn)
	case *turnTaker:
		boundUnacknowledged(c.Conn)
	case *prefixConn:
		boundUnacknowledged(c.Conn)
	case *net.TCPConn:
		setUserTimeout(c, MaxUnacknowledged)
	}
}

// BoundUnacknowledgedHTTP is BoundUnacknowledged for the connection of a request to ServeHTTP.
func BoundUnacknowledgedHTTP(ctx context.Context) {
	if h, ok := ctx.Value(holdKey{}).(*hold); ok {
		boundUnacknowledged(h.conn)
	}
}
