package s3

import (
	"net/http"
	"net/http/httptrace"
	"time"
)

const (
	// lostAfter is how long a small request waits on a connection that a firewall may have forgotten.
	lostAfter = 15 * time.Second
	// smallBody is sent at once. A larger one may still be in the socket's buffer, on a slow link.
	smallBody = 64 << 10
)

// closingLost closes a reused connection that leaves a small request unanswered, and the idle ones
// with it. The request is then repeated on a new connection, where a slow server has the full timeout.
type closingLost struct{ next *http.Transport }

func (t closingLost) RoundTrip(req *http.Request) (*http.Response, error) {
	// A deletion that arrives after its repetition could remove a newer object.
	harmlessTwice := req.Method != http.MethodDelete && req.Method != http.MethodPost
	isSmall := req.ContentLength >= 0 && req.ContentLength <= smallBody
	if !harmlessTwice || !isSmall {
		return t.next.RoundTrip(req)
	}

	stop := func() bool { return false }
	defer func() { stop() }()
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		stop() // the transport itself may repeat a request
		if got.Reused {
			stop = time.AfterFunc(lostAfter, func() {
				t.next.CloseIdleConnections()
				_ = got.Conn.Close()
			}).Stop
		}
	}}
	return t.next.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
}
