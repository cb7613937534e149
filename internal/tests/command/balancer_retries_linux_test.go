//go:build integration

package command

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// startMixedReplicas starts three servers that stand for replicas during a deploy of a new
// Kind.Version. Server n answers 503 unless the path is /n, which names the one with the new build.
// It returns replacements for the manual's addresses.
func startMixedReplicas(t *testing.T) (replacements []string) {
	for n := 1; n <= 3; n++ {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.URL.Path != fmt.Sprint("/", n) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(server.Close)
		replacements = append(replacements, fmt.Sprintf("10.0.0.%d:8080", n), server.Listener.Addr().String())
	}
	return replacements
}

// checkRetries posts concurrently, because one client at a time gets through any round robin.
func checkRetries(t *testing.T, address string) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: testenv.Timeout}
	defer client.CloseIdleConnections()
	succeeds := func(newReplica int) bool {
		answer, err := client.Post(fmt.Sprintf("http://%s/%d", address, newReplica), "application/json", strings.NewReader("{}"))
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		return answer.StatusCode == http.StatusOK
	}
	testenv.Eventually(t, "the balancer answers", func() bool { return succeeds(1) })

	for newReplica := 1; newReplica <= 3; newReplica++ {
		var failed atomic.Int32
		var clients sync.WaitGroup
		for range 8 {
			clients.Go(func() {
				for range 25 {
					if !succeeds(newReplica) {
						failed.Add(1)
					}
				}
			})
		}
		clients.Wait()
		assert.Zero(t, failed.Load(), "requests that did not reach replica %d", newReplica)
	}
}

// TestBalancerRetries runs the manual's settings for a balancer in front of a controller's replicas.
func TestBalancerRetries(t *testing.T) {
	testenv.Integration(t)
	testenv.Programs(t, "nginx", "haproxy")
	t.Parallel()
	replicas := startMixedReplicas(t)
	settings := func(t *testing.T, program, listens, instead string) string {
		return proxySettings(t, "docs/reference/controller-rules.md", program, append([]string{listens, instead}, replicas...)...)
	}

	t.Run("Nginx", func(t *testing.T) {
		address := reservePorts(t, 1)[0]
		launchNginx(t, t.TempDir(), settings(t, "nginx", "listen 80", "listen "+address))
		checkRetries(t, address)
	})
	t.Run("HAProxy", func(t *testing.T) {
		address := reservePorts(t, 1)[0]
		launchHAProxy(t, t.TempDir(), settings(t, "haproxy", "bind :80", "bind "+address))
		checkRetries(t, address)
	})
}
