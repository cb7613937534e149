package transport

import (
	"context"
	"net"
	"net/http"
	"sync"
)

type holdKey struct{}

// A hold is what one HTTP connection keeps until it is closed.
type hold struct {
	conn net.Conn

	mu      sync.Mutex
	release func() // nil while it keeps nothing
	closed  bool
}

// trackConns makes HoldWithConn work for the requests of srv.
func trackConns(srv *http.Server) {
	var holds sync.Map
	connContext, connState := srv.ConnContext, srv.ConnState
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if connContext != nil {
			ctx = connContext(ctx, c)
		}
		h := &hold{conn: c}
		holds.Store(c, h)
		return context.WithValue(ctx, holdKey{}, h)
	}
	srv.ConnState = func(c net.Conn, state http.ConnState) {
		if connState != nil {
			connState(c, state)
		}
		if state != http.StateClosed && state != http.StateHijacked {
			return
		}
		if h, ok := holds.LoadAndDelete(c); ok {
			h.(*hold).close()
		}
	}
}

func (h *hold) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	if h.release != nil {
		h.release()
	}
}

// HoldWithConn calls take for the connection of the request that ctx belongs to, unless that has
// succeeded before, and calls release when the connection ends. Outside ServeHTTP it does nothing.
func HoldWithConn(ctx context.Context, take func() (release func(), err error)) (err error) {
	h, ok := ctx.Value(holdKey{}).(*hold)
	if !ok {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.release == nil && !h.closed {
		h.release, err = take()
	}
	return err
}
