package client

import (
	"net"
	"net/http/httptrace"
	"sync"
	"time"
)

// closedCheck is how often a lastConn is checked. net/http has no hook for a connection's end.
const closedCheck = 100 * time.Millisecond

// A lastConn is the connection that a request has got last. Earlier ones belong to the search for a tunnel.
type lastConn struct {
	mu   sync.Mutex
	conn net.Conn
}

func (l *lastConn) set(got httptrace.GotConnInfo) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = got.Conn
}

// closesBefore reports whether net/http closes the present connection before done is closed.
func (l *lastConn) closesBefore(done <-chan struct{}) bool {
	l.mu.Lock()
	conn := l.conn
	l.mu.Unlock()

	for conn != nil {
		select {
		case <-done:
			return false
		case <-time.After(closedCheck):
		}
		if conn.SetWriteDeadline(time.Time{}) != nil { // on an open connection, this changes nothing
			return true
		}
	}
	return false
}
