package console_test

import (
	"html"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestProblems(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
		require.NoError(t, n.Register("chronos", chronos.Service(chronos.Config{})))
	}})
	r := newReader(t, c, 0)
	send := func(method, path, body string) {
		t.Helper()
		testenv.Eventually(t, method+" "+path, func() bool {
			answer, _ := r.with("Content-Type", "application/json").do(method, path, body)
			return answer.StatusCode/100 == 2
		})
	}
	const app = "/service/marathon/v2/apps/web?force=true"
	send(http.MethodPut, app, `{"cmd": "exit 3 # <b>", "cpus": 0.1, "mem": 32}`)
	send(http.MethodPost, "/service/chronos/v1/scheduler/iso8601", `{"name": "backup", "command": "exit 4", "retries": 0, "schedule": "R1//PT1H"}`)
	r.page("", http.StatusOK, "Service /web has 0 of 1 instances available; last error: exited with status 3", "Job backup has failed; last error:", "status 4")

	send(http.MethodPut, app, `{"cmd": "exec sleep 3600"}`)
	send(http.MethodDelete, "/service/chronos/v1/scheduler/job/backup", "")
	r.page("", http.StatusOK, "The cluster is healthy.")
	page := r.page("service?id=/web", http.StatusOK, "Was fully available", "What it changed", "Changed command", "Oldest stored version")
	compare := regexp.MustCompile(`href="([^"]*)">Compare with current`).FindStringSubmatch(page)[1]
	r.page(html.UnescapeString(compare), http.StatusOK, "Differences", "exit 3 # ", "exec sleep 3600")
	r.page("service?id=/web&from=yesterday", http.StatusOK, "The parameter from is")

	// The only slave has nowhere to move the instance.
	send(http.MethodPost, "/ui/drain?id=s-1", "")
	r.page("slave?id=s-1", http.StatusOK, "The drain waits for replacements", ">/web<", "1 available in all, and the minimum is 1")
}
