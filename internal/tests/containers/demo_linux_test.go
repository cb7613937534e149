//go:build integration

package containers

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The README's demo works as root with Docker's defaults, and is reached as through a published port.
func TestDemoWithDockersDefaults(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "runc", "jq", "curl", "python3")
	claim := harness.New(t)
	program := claim.Path("meros")
	require.NoError(t, harness.BuildMeros(t.Context(), program))
	network, err := netns.New(claim.Prefix(), gateway, map[string]string{"demo": subnet + "2"})
	require.NoError(t, err)
	inside := network.Node("demo")

	demo := claim.MustStart(t, "demo", harness.Local, exec.Command("../../../.ci/container", "--netns", inside.Path(), "--volume", program,
		program, "dev", "--demo", "--insecure-console", ":5055"))
	t.Cleanup(func() {
		_ = demo.Signal(syscall.SIGTERM) // so that the script removes the container
		demo.Wait()
	})
	testenv.Eventually(t, "the demo is ready", func() bool {
		require.True(t, demo.Running())
		return strings.Contains(readFile(t, claim.Log("demo")), "try: ")
	})

	forwarder := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: subnet + "2:5055"})
	forwarder.Transport = &http.Transport{DialContext: network.Bridge.DialContext, DisableKeepAlives: true}
	published := httptest.NewServer(forwarder)
	defer published.Close()
	call := func(method, host, path, body string) string {
		r, err := http.NewRequest(method, published.URL+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Host = host
		r.Header.Set("Content-Type", "application/json")
		response, err := published.Client().Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(text)
	}
	const apps = "/service/marathon/v2/apps"
	awaitHealthy := func(app string, tasks int) {
		testenv.Eventually(t, app+" is healthy", func() bool {
			return strings.Contains(call("GET", "localhost", apps+app, ""), fmt.Sprint(`"tasksHealthy":`, tasks))
		})
	}
	meros := func(command string, args ...string) string {
		out, err := harness.Output(inside, exec.Command(program, append([]string{command, "--master", "127.0.0.1:5050"}, args...)...))
		require.NoError(t, err)
		return out
	}

	awaitHealthy("/shop/web", 3) // by a command
	call("POST", "localhost", apps, `{"id": "/files", "cpus": 0.1, "mem": 64, "cmd": "exec python3 -m http.server -b 127.0.0.1 $PORT0",
		"healthChecks": [{"protocol": "MESOS_HTTP", "intervalSeconds": 2, "timeoutSeconds": 1}]}`)
	awaitHealthy("/files", 1)
	require.Contains(t, meros("exec", "files", "--", "id", "-un"), "nobody")
	require.NotContains(t, meros("status"), "critical")

	testenv.Eventually(t, "the first screen says once what is not measured", func() bool {
		page := call("GET", "localhost", "/ui/", "")
		return strings.Count(page, "cannot measure") == 1 && strings.Contains(page, "the same goes for")
	})
	require.Contains(t, call("GET", "rebound.test", "/ui/", ""), "is not a name of this server")
	require.Contains(t, meros("exec", "files", "--", "curl", "-s", "127.0.0.1:5055/state"), "does not answer user 65534")
}
