package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access/pki"
)

// Three nodes join by token, run the framework under the default-deny policy, refuse strangers,
// and survive the loss of the first.
func TestSecuredCluster(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	root := testenv.WorkDir(t)
	var dirs, addresses []string
	for i := range 3 {
		p, err := ports.Keep()
		require.NoError(t, err)
		t.Cleanup(p.Free)
		dirs, addresses = append(dirs, filepath.Join(root, fmt.Sprint(i))), append(addresses, p.Address())
	}
	start := func(i int, token string) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			assert.NoError(t, runNode(ctx, dirs[i], addresses[i], token), "node %d", i)
		}()
		stop = func() {
			cancel()
			<-done
		}
		t.Cleanup(stop)
		return stop
	}
	tokens, err := initCluster(dirs[0], addresses[0])
	require.NoError(t, err)
	stopFirst := start(0, "")
	start(1, tokens.Master)
	stopThird := start(2, tokens.Master)

	admin, err := pki.Open(t.Context(), pki.Config{Dir: filepath.Join(root, "admin"), Token: tokens.Admin})
	require.NoError(t, err)
	c, err := client.New(client.Config{Masters: addresses, TLS: admin.TLS(), TLSDomain: admin.Domain()})
	require.NoError(t, err)
	defer c.Close()
	testenv.Eventually(t, "three masters vote", func() bool {
		masters, _ := c.Masters(t.Context())
		voters := 0
		for _, m := range masters {
			if m.Voter {
				voters++
			}
		}
		return voters == 3
	})
	for _, dir := range dirs {
		testenv.Eventually(t, dir+" is prepared", func() bool {
			outputs, _ := filepath.Glob(filepath.Join(dir, "slave/slaves/*/frameworks/*/tasks/*/stdout"))
			for _, path := range outputs {
				if text, _ := os.ReadFile(path); string(text) == "prepared\n" {
					return true
				}
			}
			return false
		})
	}

	stranger := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: admin.TLS().RootCAs}}}
	for _, path := range []string{"/state", "/service/prepare/"} {
		resp, err := stranger.Get("https://" + addresses[0] + path)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusUnauthorized, resp.StatusCode, path)
	}

	// With the first node gone, the majority needs the third, which comes back without its token.
	stopFirst()
	stopThird()
	start(2, "")
	testenv.Eventually(t, "two nodes elect a leader", func() bool {
		slaves, err := c.Slaves(t.Context())
		return err == nil && len(slaves) >= 2
	})
}
