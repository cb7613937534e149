package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// roomTimeout is how long a request waits for other connections to close or to authenticate.
	roomTimeout     = 2 * time.Second
	refusalLogEvery = time.Minute
)

// A limitedListener bounds the connections of strangers, who have shown no certificate and have not
// been recognized by a handler; see NoStranger. As many again may wait for room, so that they can be
// told why they are refused. It closes any beyond those.
type limitedListener struct {
	net.Listener
	limit, queue *Limit
	log          *slog.Logger

	mu     sync.Mutex
	places map[net.Conn]place
	logged time.Time // the last refusal
}

// A place is a connection's, in the limit or in the queue.
type place struct {
	leave  func()
	queued bool
}

func newLimitedListener(ln net.Listener, limit *Limit, log *slog.Logger) *limitedListener {
	return &limitedListener{Listener: ln, limit: limit, queue: NewLimit(cap(limit.all), limit.each), log: log, places: map[net.Conn]place{}}
}

func (l *limitedListener) Accept() (net.Conn, error) {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if t, ok := conn.(*tls.Conn); ok && Known(stateOf(t)) {
			return conn, nil
		}

		from := conn.RemoteAddr().String()
		leave, ok := l.limit.Enter(now, from)
		queued := !ok
		if queued {
			leave, ok = l.queue.Enter(now, from)
		}
		if !ok {
			l.logRefusal(from)
			_ = conn.Close()
			continue
		}
		l.mu.Lock()
		l.places[conn] = place{leave, queued}
		l.mu.Unlock()
		return conn, nil
	}
}

// A stranger is the connection of a request, in its context.
type stranger struct {
	of   *limitedListener
	conn net.Conn
}

type strangerKey struct{}

// NoStranger stops counting the connection of a request as a stranger's: something else bounds it.
func NoStranger(ctx context.Context) {
	if s, ok := ctx.Value(strangerKey{}).(stranger); ok {
		s.of.forget(s.conn)
	}
}

// guard refuses the requests of a queued connection that finds no room.
func (l *limitedListener) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s, _ := r.Context().Value(strangerKey{}).(stranger); l.awaitRoom(r.Context(), s.conn) {
			next.ServeHTTP(w, r)
			return
		}
		l.logRefusal(r.RemoteAddr)
		w.Header().Set("Connection", "close")
		w.Header().Set("Retry-After", "1")
		http.Error(w, fmt.Sprintf("too many connections without credentials are open (allowed: %d from one address, and %d in all)",
			l.limit.each, cap(l.limit.all)), http.StatusTooManyRequests)
	})
}

// awaitRoom reports whether a connection is out of the queue.
func (l *limitedListener) awaitRoom(ctx context.Context, conn net.Conn) bool {
	l.mu.Lock()
	queued := l.places[conn].queued
	l.mu.Unlock()
	if !queued {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	leave, ok := l.limit.Enter(ctx, conn.RemoteAddr().String())
	if !ok {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.places[conn]; old.queued {
		l.places[conn] = place{leave: leave}
		old.leave()
	} else { // it has closed, or another of its streams was first
		leave()
	}
	return true
}

func (l *limitedListener) logRefusal(from string) {
	l.mu.Lock()
	due := time.Since(l.logged) >= refusalLogEvery
	if due {
		l.logged = time.Now()
	}
	l.mu.Unlock()
	if due {
		l.log.Warn("refusing HTTP connections: too many without credentials are open", "remote", from,
			"limit_per_address", l.limit.each, "limit", cap(l.limit.all))
	}
}

// changed follows the state of the server's connections. A hijacked one is its new owner's business.
func (l *limitedListener) changed(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed || state == http.StateHijacked {
		l.forget(conn)
	}
}

// forget gives the place of a connection back, if it has one.
func (l *limitedListener) forget(conn net.Conn) {
	l.mu.Lock()
	p, counted := l.places[conn]
	delete(l.places, conn)
	l.mu.Unlock()
	if counted {
		p.leave()
	}
}
