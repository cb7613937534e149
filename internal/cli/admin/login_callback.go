package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// A callback is the page on loopback to which the identity provider sends the browser back. The page
// waits for the outcome of the login.
type callback struct {
	listener net.Listener
	server   http.Server
	finished chan struct{}
	failure  error // valid once finished is closed
}

func listenForCallback(port uint16) (*callback, error) {
	number := strconv.Itoa(int(port))
	ln, err := net.Listen("tcp", "127.0.0.1:"+number)
	if err != nil {
		return nil, cmdutil.BadFlag("sso-port", number, err.Error())
	}
	return &callback{listener: ln, server: http.Server{ReadHeaderTimeout: 10 * time.Second}, finished: make(chan struct{})}, nil
}

func (c *callback) url() string { return "http://" + c.listener.Addr().String() + "/callback" }

// serve returns a channel with the query of the first request that has the state.
func (c *callback) serve(state string) <-chan url.Values {
	returned := make(chan url.Values, 1)
	c.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/callback" || r.URL.Query().Get("state") != state {
			http.Error(w, "This is not the sign-in that meros login is waiting for.", http.StatusBadRequest)
			return
		}
		select {
		case returned <- r.URL.Query():
		default:
		}

		<-c.finished
		if c.failure != nil {
			http.Error(w, "The sign-in failed: "+cmdutil.OneLine(c.failure), http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, "You are signed in. You can close this page and return to the terminal.")
	})
	go func() { _ = c.server.Serve(c.listener) }() // until finish
	return returned
}

// finish shows the outcome to a browser that waits for it, and stops listening.
func (c *callback) finish(failure error) {
	c.failure = failure
	close(c.finished)

	// Browsers open spare connections, for which Shutdown would wait.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.server.Shutdown(ctx)
	_ = c.server.Close()
	_ = c.listener.Close() // if serve was never called
}
