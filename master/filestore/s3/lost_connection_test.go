package s3

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer"
)

// slowStore returns a store whose server takes 50 s for each answer, and the count of its requests.
func slowStore(t *testing.T) (*store, *atomic.Int32) {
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
	t.Cleanup(func() { _ = server.Close() })

	s, err := newStore(Config{Bucket: "jobs", Endpoint: "http://127.0.0.1:1", Region: "r", AccessKey: "key", SecretKey: offer.Secret("secret")},
		func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) })
	require.NoError(t, err)
	return s, &requests
}

// A slow server is not a lost connection: every request succeeds, and only harmless ones are repeated.
func TestClosingLost_SlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := slowStore(t)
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

// Other requests keep returning their connections, so a repetition often gets a reused one too.
func TestClosingLost_SlowBusyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowStore(t)
		var all sync.WaitGroup
		for range 700 {
			all.Go(func() { assert.NoError(t, s.Put(t.Context(), "k", 1, strings.NewReader("x"))) })
			time.Sleep(100 * time.Millisecond)
		}
		all.Wait()
	})
}
