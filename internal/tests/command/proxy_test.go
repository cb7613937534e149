//go:build integration

package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSlaveFetchesThroughProxyWithinTheTasksDisk(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large.tar" {
			_, _ = w.Write(make([]byte, 8<<20))
		}
		fmt.Fprint(w, r.RequestURI) // absolute only in a request to a proxy
	}))
	defer proxy.Close()
	// Loopback addresses bypass proxies. 0.0.0.0 does not, and leads to the same server.
	origin := strings.Replace(proxy.URL, "127.0.0.1", "0.0.0.0", 1)
	c := startCluster(t, 1, 0)
	startNodeWithEnv(t, []string{"HTTP_PROXY=" + proxy.URL, "NO_PROXY=", "no_proxy="}, c.dir, "slave", c.args("slave", "--listen", reservePorts(t, 1)[0],
		"--work-dir", c.dir+"/slave", "--resources", "cpus:2;mem:512;disk:100", "--fetch-allow", "0.0.0.0/32")...)

	out, errs, code := runMeros(t, c.args("run", "--uri", origin+"/file", "--", "cat", "file")...)
	require.Zero(t, code, errs)
	require.Equal(t, origin+"/file", out)
	_, errs, code = runMeros(t, c.args("run", "--disk", "2", "--uri", origin+"/large.tar,extract", "--", "true")...)
	require.NotZero(t, code)
	require.Contains(t, errs, "its files need more than 2.0 MiB (REASON_CONTAINER_LIMITATION_DISK)")
}
