package master_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/console"
)

func TestConsole_LivePageEndsWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, nil, master.Config{Console: console.New()})
		client := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dialAs(ctx, "", transport.HTTP) }}
		defer client.CloseIdleConnections()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+masterAddress+"/ui/", nil)
		require.NoError(t, err)
		r.Header.Set("Accept", "text/event-stream")
		r.Header.Set("Authorization", "Bearer "+s.tokens["viewer-token"])
		resp, err := client.RoundTrip(r)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode)
		ended := make(chan error, 1)
		go func() {
			_, _ = io.Copy(io.Discard, resp.Body)
			ended <- resp.Body.Close()
		}()

		time.Sleep(10 * time.Second)
		require.Empty(t, ended)

		for _, token := range s.m.Tokens() {
			require.NoError(t, s.m.RevokeToken(t.Context(), token.ID))
		}
		time.Sleep(2 * time.Second)
		require.Len(t, ended, 1)
	})
}
