package s3

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

const (
	// lostAfter is how long a small request waits on a connection that a firewall may have forgotten.
	lostAfter = 15 * time.Second
	// smallBody is sent at once. A larger one may still be in the socket's buffer, on a slow link.
	smallBody = 64 << 10
)

// closingLost closes a reused connection that leaves a small request unanswered, and the idle ones
// with it. The request is then repeated, and a slow server has the full timeout for that.
type closingLost struct {
	next *http.Transport

	mu       sync.Mutex
	lastLoss time.Time
}

func (t *closingLost) RoundTrip(req *http.Request) (*http.Response, error) {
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
		if got.Reused && !t.hadRecentLoss() {
			stop = time.AfterFunc(lostAfter, func() {
				t.noteLoss()
				_ = got.Conn.Close()
			}).Stop
		}
	}}
	return t.next.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
}

func (t *closingLost) noteLoss() {
	t.next.CloseIdleConnections()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastLoss = time.Now()
}

// hadRecentLoss reports whether a request may be a repetition. Every connection that it could reuse
// has then been answered since the loss.
func (t *closingLost) hadRecentLoss() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.lastLoss) < lostAfter
}
