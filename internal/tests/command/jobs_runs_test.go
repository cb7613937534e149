package command

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The only slave has its cpus reserved for a role, so the one-off job runs only in that role.
func TestJobs_OneOffWithRoleAndGPUsThenRunWaitAndHistory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	startNode(t, c.dir, "slave", "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"),
		"--resources", "cpus(ml):1;mem:512;disk:512;gpus:1")
	_, api := c.serve("chronos", "--failure-retry", "1ms")
	jobs := func(args ...string) (string, string, int) {
		return runMeros(t, append([]string{"jobs", "--master", c.seeds}, args...)...)
	}
	testenv.Eventually(t, "Chronos leads", func() bool { _, _, code := jobs(); return code == 0 })
	dir := openFolder(t)
	api.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601", `{"name":"train","role":"ml","gpus":1,"epsilon":"PT1H","disk":1,
		"command":"cd `+dir+`; while [ ! -e go ]; do sleep 0.05; done"}`)
	testenv.Eventually(t, "the job holds the GPU in its role", func() bool {
		_, state := web{url: "http://" + c.seeds}.call(http.MethodGet, "/tasks", "")
		return strings.Contains(state, `"role":"ml"`) && strings.Contains(state, `"gpus":1`)
	})
	shell(t, "touch "+dir+"/go")

	out, errs, code := jobs("run", "--wait", "train")
	require.Zero(t, code, errs)
	require.Regexp(t, `attempt 1: success \(task ct:\d+:0:train on \S+\)\n$`, out)
	api.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601",
		`{"name":"flaky","role":"ml","schedule":"R/2100-01-01T00:00:00Z/P1D","retries":1,"epsilon":"PT1H","disk":1,"command":"exit 7"}`)
	out, errs, code = jobs("run", "--wait", "flaky")
	require.Equal(t, 7, code, errs)
	require.Regexp(t, `(?s)attempt 1: failure.*attempt 2: failure[^\n]*\n$`, out)

	var statuses []string
	for _, row := range list[chronos.Row](t, "jobs", "history", "train", "--master", c.seeds) {
		statuses = append(statuses, row.Status)
	}
	require.Equal(t, []string{"SUCCESS", "SUCCESS"}, statuses)
	out, errs, code = jobs("history", "flaky")
	require.Zero(t, code, errs)
	require.Regexp(t, `\s2 +failure +7 .* ct:\d+:1:flaky `, out)
}
