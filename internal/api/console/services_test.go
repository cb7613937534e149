package console_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The app has a volume and fails once. It is never healthy, so its deployment does not end.
func TestService_AfterACrash(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{Framework: framework.Config{Roles: []string{"data"}}})))
	}})
	r := newReader(t, c, 0)
	testenv.Eventually(t, "the app is accepted", func() bool {
		status, text := r.post("/service/marathon/v2/apps", `{"id": "/db", "cpus": 0.1, "mem": 32, "backoffSeconds": 0,
			"cmd": "mkdir data/ran && exit 1; exec sleep 600", "healthChecks": [{"protocol": "TCP"}],
			"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 1}}]}}`)
		require.NotEqual(t, http.StatusUnprocessableEntity, status, text)
		return status == http.StatusCreated
	})
	var current []string
	testenv.Eventually(t, "it runs again", func() bool {
		_, body := r.do(http.MethodGet, "/service/marathon/v2/apps/db/tasks", "")
		current = regexp.MustCompile(`TASK_RUNNING.*"taskId":"([^"]+)"}]}\s*$`).FindStringSubmatch(body)
		return current != nil
	})
	r.page("service?id=/db", http.StatusOK, "id="+current[1], "Service name</dt><dd><code>db<", "Anyone who can reach",
		"persistent, 1 MiB for each instance", `on <a href="slave?id=s-1"`, "&#34;backoffSeconds&#34;: 0")
	status, text := r.post("/ui/scale?id=/db&instances=0", "")
	require.Equal(t, http.StatusConflict, status, text)
	var question struct{ Action string }
	require.NoError(t, json.Unmarshal([]byte(text), &question))

	status, text = r.post("/ui/scale?id=/db&instances=0&replace=an-earlier-deployment", "")
	require.Equal(t, http.StatusConflict, status, "consent holds only for the deployment that was described: %s", text)
	status, text = r.post("/ui/"+question.Action, "")
	require.Equal(t, http.StatusOK, status, text)
}
