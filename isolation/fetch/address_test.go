package fetch

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// Package egress tests which addresses are forbidden. Every URI here leads to a server of the test,
// so a broken guard reaches nothing else.

func TestFetchRefusesForbiddenAddresses(t *testing.T) {
	t.Parallel()
	var reached atomic.Int64
	target := serve(t, func(http.ResponseWriter, *http.Request) { reached.Add(1) })
	_, port, _ := net.SplitHostPort(target.Listener.Addr().String())
	redirect := serve(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://0.0.0.0:"+port+"/x", http.StatusTemporaryRedirect)
	})
	for _, c := range []struct {
		uri, want string
		allow     []netip.Prefix
	}{
		{"http://me:hunter2@127.0.0.1:" + port + "/x?token=hunter2#hunter2", target.URL + "/x?...: 127.0.0.1 is a loopback address, which this slave does not allow", nil},
		{"http://[::ffff:127.0.0.1]:" + port + "/x", "127.0.0.1 is a loopback address", nil},
		{"http://localhost:" + port + "/x", "is a loopback address, which this slave does not allow", nil},
		{redirect.URL + "/x", "/x: 0.0.0.0 is an unspecified address", loopback},
	} {
		for _, cache := range []bool{false, true} {
			dir, err := get(t, fetcher(t, Config{Allow: c.allow, Cache: filepath.Join(base(t), "cache")}), offer.URI{Value: c.uri, Cache: cache})
			require.ErrorContains(t, err, c.want)
			require.NotContains(t, err.Error(), "hunter2")
			left, err := os.ReadDir(dir)
			require.NoError(t, err)
			require.Empty(t, left)
		}
	}
	require.Zero(t, reached.Load())
}

func TestFetchThroughProxy(t *testing.T) {
	t.Parallel()
	origin := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "direct") })
	// Loopback addresses bypass proxies. 0.0.0.0 does not, and leads to the same server.
	url := strings.Replace(origin.URL, "127.0.0.1", "0.0.0.0", 1)
	proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, origin.URL+"/x", http.StatusFound)
		}
		fmt.Fprint(w, "proxied ", r.URL)
	})
	cfg := Config{Proxy: Proxy{HTTP: proxy.URL}}
	_, err := get(t, fetcher(t, cfg), offer.URI{Value: url + "/x"})
	require.ErrorContains(t, err, "0.0.0.0 is an unspecified address")

	cfg.Allow = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/32")}
	dir, err := get(t, fetcher(t, cfg), offer.URI{Value: url + "/x"})
	require.NoError(t, err)
	require.Equal(t, "proxied "+url+"/x", content(t, dir, "x"))
	_, err = get(t, fetcher(t, cfg), offer.URI{Value: url + "/moved"})
	require.ErrorContains(t, err, "127.0.0.1 is a loopback address")

	_, err = New(Config{Proxy: Proxy{HTTP: "ftp://proxy"}})
	require.ErrorContains(t, err, "fetch: config: Proxy.HTTP is not a proxy's URL")
}
