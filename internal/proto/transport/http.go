package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"
)

// How long and how large a stranger's request may be. A handler that streams sets its own deadlines by http.ResponseController.
const (
	headerTimeout   = 5 * time.Second
	readTimeout     = 10 * time.Second
	replyTimeout    = time.Minute
	idleTimeout     = time.Minute
	maxHeaderBytes  = 32 << 10
	shutdownTimeout = time.Second
	maxStreams      = 32 // requests at once of one HTTP/2 connection
)

// ServeHTTP serves handler on ln until ctx ends (then it returns nil, when the last request is answered or a second is over) or ln fails.
// The context of the requests of each connection is what conn makes of it; nil changes nothing. Strangers bounds the connections of those who show no
// certificate; nil does not.
func ServeHTTP(ctx context.Context, ln net.Listener, handler http.Handler, conn func(context.Context, net.Conn) context.Context, strangers *Limit,
	log *slog.Logger) error {
	srv := &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: replyTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ErrorLog:    ErrorLog(log),
		BaseContext: func(net.Listener) context.Context { return ctx }, ConnContext: conn}
	if strangers != nil {
		limited := newLimitedListener(ln, strangers, log)
		ln, srv.ConnState = limited, limited.changed
		srv.Handler = limited.guard(handler)
		srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
			if conn != nil {
				ctx = conn(ctx, c)
			}
			return context.WithValue(ctx, strangerKey{}, stranger{limited, c})
		}
	}
	trackConns(srv)
	VerifyClients(srv)
	stop, cancelStop := context.WithCancel(ctx)
	defer cancelStop()
	done := make(chan struct{})
	go func() {
		defer close(done)
		<-stop.Done()
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		if srv.Shutdown(grace) != nil {
			_ = srv.Close()
		}
	}()
	err := srv.Serve(ln)
	if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
		<-ctx.Done()
		<-done
		return nil
	}
	cancelStop()
	<-done
	return err
}

// hostOf cuts the port off.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.ToLower(strings.Trim(address, "[]"))
}
