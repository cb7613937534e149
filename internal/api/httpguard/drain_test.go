package httpguard

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

func TestDrain_WhichBodies(t *testing.T) {
	const size = 1 << 20
	expect := func(r *http.Request) { r.Header.Set("Expect", "100-continue") }
	for name, c := range map[string]struct {
		edit    func(*http.Request)
		handle  http.HandlerFunc
		drained bool
	}{
		"Unread":         {drained: true},
		"Closed":         {handle: func(_ http.ResponseWriter, r *http.Request) { _ = r.Body.Close() }, drained: true},
		"Continued":      {edit: expect, handle: func(_ http.ResponseWriter, r *http.Request) { PeekBody(r) }, drained: true},
		"AwaitsContinue": {edit: expect},
		"TooLarge":       {edit: func(r *http.Request) { r.ContentLength = maxDrained + 1 }},
		"UnknownLength":  {edit: func(r *http.Request) { r.ContentLength = -1 }},
		"ClientListens":  {edit: func(r *http.Request) { r.Header.Set(httpclient.ProgressHeader, "true") }},
		"Flushed":        {handle: func(w http.ResponseWriter, _ *http.Request) { _ = http.NewResponseController(w).Flush() }},
	} {
		t.Run(name, func(t *testing.T) {
			body := bytes.NewReader(make([]byte, size))
			r := httptest.NewRequest("POST", "/", body)
			r.Body = &closingBody{Reader: body}
			if c.edit != nil {
				c.edit(r)
			}
			Wrap(Config{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				assert.Equal(t, size, body.Len(), "nothing is read for a stranger before the handler has decided")
				if c.handle != nil {
					c.handle(w, r)
				}
			})).ServeHTTP(&deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}, r)
			assert.Equal(t, c.drained, body.Len() == 0)
		})
	}
}

// A closingBody cannot be read after Close, like a server's.
type closingBody struct{ io.Reader }

func (b *closingBody) Close() error {
	b.Reader = http.NoBody
	return nil
}

// sendRefused announces a body, lets send write it, and only then reads the answer, as Python does.
func sendRefused(t *testing.T, size int, send func(net.Conn)) *http.Response {
	network := memtransport.New()
	ln, err := network.Listen(t.Context(), "server:1")
	require.NoError(t, err)
	refuse := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }
	server := &http.Server{Handler: Wrap(Config{}, http.HandlerFunc(refuse))}
	go server.Serve(ln)
	defer time.Sleep(time.Minute) // the server lingers before it closes a connection
	defer server.Close()

	conn, err := network.Dial(t.Context(), "server:1")
	require.NoError(t, err)
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", size)
	require.NoError(t, err)
	send(conn)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp
}

func TestDrain_SenderSeesTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 30 << 20
		resp := sendRefused(t, size, func(conn net.Conn) {
			_, err := conn.Write(make([]byte, size))
			require.NoError(t, err)
		})
		assert.Equal(t, http.StatusForbidden, resp.StatusCode)
	})
}

func TestDrain_TrickleEarnsNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent int
		sendRefused(t, maxDrained, func(conn net.Conn) {
			for ; sent < 60; sent++ {
				if _, err := conn.Write(make([]byte, 2*readStep)); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		})
		assert.Less(t, sent, 10, "seconds of virtual time")
	})
}
