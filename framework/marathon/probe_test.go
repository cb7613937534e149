package marathon

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
)

func TestProber_UsesIPIfHostDoesNotResolve(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	address := server.Listener.Addr().(*net.TCPAddr)
	for _, protocol := range []string{spec.HTTP, spec.TCP} {
		// An empty label makes the lookup fail without a query.
		q := Probe{Host: "no..name", IP: address.IP.String(), Port: address.Port, Protocol: protocol, Path: "/", Timeout: time.Minute}
		got := newProber(nil).look(t.Context(), q)
		require.True(t, got.OK, got.Cause)
	}
	require.Equal(t, "localhost", reachableHost(t.Context(), Probe{Host: "localhost", IP: "127.0.0.2", Timeout: time.Minute}))
}
