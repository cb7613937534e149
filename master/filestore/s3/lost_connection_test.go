package s3

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

// A slow server is not a lost connection: every request succeeds, and only harmless ones are repeated.
func TestClosingLost_SlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		listener, err := network.Listen(t.Context(), "127.0.0.1:1")
		require.NoError(t, err)
		var requests atomic.Int32
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(50 * time.Second)
			if r.Method == http.MethodDelete {
				w.WriteHeader(http.StatusNoContent)
			}
		})}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		s, err := newStore(Config{Bucket: "jobs", Endpoint: "http://127.0.0.1:1", Region: "r", AccessKey: "key", SecretKey: offer.Secret("secret")},
			func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) })
		require.NoError(t, err)
		put := func(size int) error {
			return s.Put(t.Context(), "k", int64(size), strings.NewReader(strings.Repeat("x", size)))
		}

		require.NoError(t, put(1))
		require.EqualValues(t, 1, requests.Swap(0), "a new connection")
		require.NoError(t, put(1))
		require.EqualValues(t, 2, requests.Swap(0), "a reused connection")
		require.NoError(t, put(smallBody+1))
		require.NoError(t, s.Delete(t.Context(), "k"))
		require.EqualValues(t, 2, requests.Swap(0), "a large upload and a deletion")
	})
}
