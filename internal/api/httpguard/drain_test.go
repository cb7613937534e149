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

// A proxy whose write fails reports that failure, even if the answer has arrived.
func TestLinger_SenderOfAnUndrainedBodyIsNotReset(t *testing.T) {
	const expect = "Expect: 100-continue\r\n"
	chunked := "Transfer-Encoding: chunked\r\n\r\nffffffff\r\n"
	tooLarge := fmt.Sprintf("Content-Length: %d\r\n\r\n", 2*maxDrained)
	for name, head := range map[string]string{"Chunked": chunked, "ChunkedExpect": expect + chunked, "TooLargeExpect": expect + tooLarge} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := memtransport.New()
				ln, err := network.Listen(t.Context(), "server:1")
				require.NoError(t, err)
				guarded := Wrap(Config{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					PeekBody(r)
					w.WriteHeader(http.StatusForbidden)
				}))
				server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					guarded.ServeHTTP(newPacedWriter(w, r), r) // a host's middleware wraps the writer
				})}
				go server.Serve(ln)
				defer server.Close()

				conn, err := network.Dial(t.Context(), "server:1")
				require.NoError(t, err)
				defer conn.Close()
				reset := make(chan error, 1)
				go func() {
					_, err := io.WriteString(conn, "POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"+head)
					for err == nil {
						_, err = conn.Write(make([]byte, readStep))
					}
					reset <- err
				}()

				answer, err := io.ReadAll(conn)
				require.NoError(t, err)
				assert.Contains(t, string(answer), "403 Forbidden")
				synctest.Wait()
				require.Empty(t, reset)
				assert.Error(t, <-reset, "an endless body does not keep the connection")
			})
		})
	}
}

func TestLinger_OtherConnectionsAreReused(t *testing.T) {
	server := httptest.NewServer(Wrap(Config{}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
	})))
	defer server.Close()

	for expect, length := range map[string]int64{"100-continue": 2, "": -1} {
		r, err := http.NewRequestWithContext(t.Context(), "POST", server.URL, bytes.NewBufferString("{}"))
		require.NoError(t, err)
		r.ContentLength = length
		r.Header.Set("Expect", expect)
		resp, err := server.Client().Do(r)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.False(t, resp.Close, "Expect %q, length %d", expect, length)
	}
}
