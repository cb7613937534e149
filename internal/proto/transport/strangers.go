package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
)

const (
	// roomTimeout is how long a request waits for other connections to close or to authenticate.
	roomTimeout     = 2 * time.Second
	refusalLogEvery = time.Minute
	// These bound the connections of callers that have no cap, in total and for each address.
	maxTrusted, trustedEach = 16384, 4096
)

// A limitedListener bounds the connections of strangers, who have shown no certificate and have not
// been recognized by a handler; see NoStranger and CountAsTrusted. As many again may wait for room, so
// that they can be told why they are refused. It closes any beyond those.
type limitedListener struct {
	net.Listener
	limit, queue *Limit
	trusted      *Limit
	log          *slog.Logger

	mu     sync.Mutex
	places map[net.Conn]place
	logged time.Time // the last refusal
}

// A place is a connection's, in one of the limits or in the queue.
type place struct {
	leave   func()
	queued  bool
	trusted bool
}

func newLimitedListener(ln net.Listener, limit *Limit, log *slog.Logger) *limitedListener {
	return &limitedListener{Listener: ln, limit: limit, queue: NewLimit(cap(limit.all), limit.each),
		trusted: newTrustedLimit(cmp.Or(osfile.OpenLimit(), 1024)), log: log, places: map[net.Conn]place{}}
}

// newTrustedLimit leaves half of the process's descriptors to its files and its nodes' connections.
func newTrustedLimit(openFiles int) *Limit {
	return NewLimit(min(maxTrusted, openFiles/2), min(trustedEach, openFiles/4))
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
		l.places[conn] = place{leave: leave, queued: queued}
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

// CountAsTrusted is NoStranger for a caller that nothing else bounds: the connection moves to a far
// higher limit. After an error it is still a stranger's, and the request should be refused.
func CountAsTrusted(ctx context.Context) error {
	s, ok := ctx.Value(strangerKey{}).(stranger)
	if !ok || s.of.trust(s.conn) {
		return nil
	}

	l := s.of
	if l.isLogDue() {
		l.log.Warn("refusing HTTP connections: too many of trusted callers are open", "remote", s.conn.RemoteAddr().String(),
			"limit_per_address", l.trusted.each, "limit", cap(l.trusted.all))
	}
	return fmt.Errorf("too many connections of trusted callers are open (allowed: %d from one address, and %d in all)",
		l.trusted.each, cap(l.trusted.all))
}

// trust reports whether a connection has a place among the trusted, or needs none.
func (l *limitedListener) trust(conn net.Conn) bool {
	now, cancel := context.WithCancel(context.Background())
	cancel()

	l.mu.Lock()
	defer l.mu.Unlock()
	old, counted := l.places[conn]
	if !counted || old.trusted {
		return true
	}
	leave, ok := l.trusted.Enter(now, conn.RemoteAddr().String())
	if ok {
		l.places[conn] = place{leave: leave, trusted: true}
		old.leave()
	}
	return ok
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

func (l *limitedListener) isLogDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	due := time.Since(l.logged) >= refusalLogEvery
	if due {
		l.logged = time.Now()
	}
	return due
}

func (l *limitedListener) logRefusal(from string) {
	if l.isLogDue() {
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
