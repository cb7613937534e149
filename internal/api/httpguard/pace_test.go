package httpguard

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/delayline"
)

// post sends a body over a slow line to a server with the deadlines of a node, and returns the size of
// the answer. The client gives up after 30 s of silence.
func post(t *testing.T, rate int64, size int, handler http.HandlerFunc) (answer int64, err error) {
	network := memtransport.New()
	ln, err := network.Listen(t.Context(), "server:1")
	require.NoError(t, err)
	server := &http.Server{Handler: Wrap(Config{}, handler), ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	go server.Serve(ln)
	defer time.Sleep(time.Hour) // for what is still on the line
	defer server.Close()
	line := delayline.NewStream(delayline.Link{Delay: 300 * time.Millisecond, Rate: rate})
	client := httpclient.New(httpclient.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return line.Dial(ctx, func() (net.Conn, error) { return network.Dial(ctx, "server:1") })
	}})
	ctx, cancel := silence.Limit(t.Context(), 30*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/", bytes.NewReader(make([]byte, size)))
	require.NoError(t, err)
	req.Header.Set(httpclient.ProgressHeader, "true")
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	return io.Copy(io.Discard, resp.Body)
}

func echo(w http.ResponseWriter, r *http.Request) {
	if body, err := io.ReadAll(r.Body); err == nil {
		_, _ = w.Write(body)
	}
}

func TestPace_SlowTransfersComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := post(t, 200e3, 3<<20, echo) // two minutes each way
		require.NoError(t, err)
		require.EqualValues(t, 3<<20, n)
	})
}

func TestRelayed_OutlastsTheWriteDeadline(t *testing.T) {
	const size = 3 << 20 // two minutes
	for _, relayed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, _ := post(t, 200e3, 0, func(w http.ResponseWriter, _ *http.Request) {
				body := io.NopCloser(bytes.NewReader(make([]byte, size)))
				if relayed {
					body = Relayed(w, body)
				}
				_ = http.NewResponseController(w).Flush() // as a proxy does
				_, _ = io.Copy(w, body)
			})
			require.Equal(t, relayed, n == size, "%d bytes have arrived", n)
		})
	}
}

// HTTP/2 resets a stream when its write deadline passes, even if nothing is being written.
func TestRelayed_IdleStreamSurvivesOverHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, protocols := memtransport.New(), new(http.Protocols)
		protocols.SetUnencryptedHTTP2(true)
		ln, err := network.Listen(t.Context(), "server:1")
		require.NoError(t, err)
		events, send := io.Pipe()
		server := &http.Server{Protocols: protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.Copy(w, Relayed(w, events))
		})}
		go server.Serve(ln)
		defer server.Close()
		time.AfterFunc(2*relayTimeout, func() {
			_, _ = io.WriteString(send, "late")
			_ = send.Close()
		})

		way := &http.Transport{Protocols: protocols, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Dial(ctx, address)
		}}
		resp, err := (&http.Client{Transport: way}).Get("http://server:1/")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, "late", string(text))
	})
}

func TestPace_TrickleIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := post(t, 8e3, 1<<20, echo)
		require.Zero(t, n)
	})
}

func TestPace_ServerReportsItsWork(t *testing.T) {
	work := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		time.Sleep(5*time.Minute + time.Second)
		_, _ = io.WriteString(w, "done")
	}
	synctest.Test(t, func(t *testing.T) {
		_, err := post(t, 0, 10, work)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		n, err := post(t, 0, 10, func(w http.ResponseWriter, r *http.Request) {
			w, stop := httpclient.ReportProgress(w, r)
			defer stop()
			work(w, r)
		})
		require.NoError(t, err)
		require.EqualValues(t, 4, n)
	})
}
