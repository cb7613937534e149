package tunnel

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestCall_PassesDoubtOn(t *testing.T) {
	var frameworks Frameworks
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, frameworks.Attach(w, r, "alice", t.Context().Done()))
	}))
	t.Cleanup(leader.Close)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", leader.Listener.Addr().String())
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/died":
			panic(http.ErrAbortHandler)
		case "/deposed":
			w.Header().Set(doubt.Header, "true")
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	instance := Instance{Principal: "alice", WebURL: NewWebURL()}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	serving.Go(func() {
		assert.NoError(t, ServeAPI(t.Context(), dial, instance.WebURL, api, slog.New(slog.DiscardHandler)))
	})
	testenv.Eventually(t, "the tunnel is open", func() bool {
		_, open := frameworks.conns.Load(instance)
		return open
	})

	for path, inDoubt := range map[string]bool{"/deposed": true, "/busy": false} {
		w := httptest.NewRecorder()
		require.NoError(t, frameworks.Call(w, httptest.NewRequest(http.MethodPost, "/", nil), instance, path))
		assert.Equal(t, inDoubt, w.Header().Get(doubt.Header) != "", path)
	}

	err := frameworks.Call(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil), instance, "/died")
	assert.ErrorIs(t, err, doubt.Err)
	assert.ErrorContains(t, err, "the outcome is unknown")
}
