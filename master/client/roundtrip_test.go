package client

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRoundTrip_LeavesAFrozenLeader(t *testing.T) {
	t.Parallel()
	var frozen atomic.Bool
	first := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/filestore/large" {
			frozen.Store(true)
		}
		if frozen.Load() {
			<-r.Context().Done()
		}
	}))
	defer first.Close()
	next := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !frozen.Load() && r.URL.Path != "/health" {
			http.Redirect(w, r, first.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		}
		_, _ = io.WriteString(w, "next")
	}))
	defer next.Close()
	c := newClient(t, Config{}, first.Listener.Addr().String(), next.Listener.Addr().String())
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	req := httptest.NewRequestWithContext(ctx, http.MethodGet, "/filestore/large", nil)
	_, err := c.RoundTrip(req)
	require.ErrorContains(t, err, "another master leads")
	resp, err := c.RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, "next", string(text))
}
