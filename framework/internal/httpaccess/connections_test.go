package httpaccess

import (
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

// The server has room for two connections without a certificate, and Ann may have three.
func TestWrap_CapsEachTenantsConnections(t *testing.T) {
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: []string{"root"}, Grant: "admin"},
		{Principals: []string{"ann", "bob"}, Grant: "tenant"}}, Caps: []access.Cap{{Principals: []string{"ann"}, Connections: 3}}})
	require.NoError(t, err)
	checker := &access.Checker{Authorizer: policy, Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
		return access.Principal{Name: r.URL.Path[1:]}, nil
	})}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ended := make(chan error)
	go func() {
		handler := Wrap(httpguard.Config{}, checker, nil, http.NotFoundHandler())
		ended <- transport.ServeHTTP(t.Context(), ln, handler, nil, transport.NewLimit(2, 2), slog.New(slog.DiscardHandler))
	}()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	var last *http.Transport
	connect := func(who string) int {
		client := &http.Transport{}
		t.Cleanup(client.CloseIdleConnections)
		answer, err := (&http.Client{Transport: client}).Head("http://" + ln.Addr().String() + "/" + who)
		if err != nil { // a refused connection may still hold its room
			return 0
		}
		require.NoError(t, answer.Body.Close())
		if answer.StatusCode == http.StatusNotFound && who == "ann" {
			last = client
		}
		return answer.StatusCode
	}
	for range 3 {
		require.Equal(t, http.StatusNotFound, connect("ann"))
	}
	require.Equal(t, http.StatusTooManyRequests, connect("ann"))
	require.Equal(t, http.StatusNotFound, connect("bob"))
	last.CloseIdleConnections()
	testenv.Eventually(t, "Ann has room again", func() bool { return connect("ann") == http.StatusNotFound })
}
