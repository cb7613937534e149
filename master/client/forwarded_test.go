package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/httpclient"
)

// A balancer gives the first request to a follower, whose redirect leads nowhere, and the next ones to
// the leader, whose answers have no ForwardHeader.
func TestForwarded_BalancerReachesTheLeaderItself(t *testing.T) {
	hidden := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hidden.Close()
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(httpclient.ForwardHeader) == "" {
			http.Redirect(w, r, hidden.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer balancer.Close()

	c := newClient(t, Config{}, balancer.Listener.Addr().String())
	require.NoError(t, c.Do(t.Context(), http.MethodGet, "/members", nil, nil))
}

// A follower would forward a transfer with a token, and the client would then watch the wrong master.
func TestForwarded_TransfersAskForTheRedirect(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		assert.Equal(t, httpclient.ClientAccept, r.Header.Get("Accept"), r.URL.Path)
	}))
	defer leader.Close()

	c := newClient(t, Config{}, leader.Listener.Addr().String())
	resp, err := c.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/filestore/large", nil))
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
}
