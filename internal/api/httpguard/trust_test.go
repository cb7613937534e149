package httpguard

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
)

type namedAddr struct{ network, name string }

func (a namedAddr) Network() string { return a.network }
func (a namedAddr) String() string  { return a.name }

func TestTrust_Covers(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		client string
		server net.Addr
		want   bool
	}{
		"within the process":          {"", nil, true},
		"loopback":                    {"127.0.0.1:9", namedAddr{"tcp", "127.0.0.1:80"}, true},
		"a Unix socket":               {"@", &net.UnixAddr{Net: "unix", Name: "api"}, true},
		"an unnamed Unix client":      {"", &net.UnixAddr{Net: "unix", Name: "api"}, true},
		"a pipe":                      {"pipe", namedAddr{"pipe", "pipe"}, true},
		"a missing header was copied": {"", namedAddr{"tcp", "198.51.100.1:80"}, false},
		"a listener with a name":      {"198.51.100.2:9", namedAddr{"tcp", "shop.example:80"}, false},
		"another kind of network":     {"vm(4):9", namedAddr{"vsock", "vm(3):80"}, false},
	} {
		r := &http.Request{RemoteAddr: tc.client}
		r = r.WithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, tc.server))
		assert.Equal(t, tc.want, Trust{}.Covers(r), name)
	}
}
