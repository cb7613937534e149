package console_test

import (
	"html"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// A tenant sees neither Marathon nor another tenant's instances, but every list has its own.
func TestTenantSeesTheTasksOfItsApps(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
	}})
	admin, m := newReader(t, c, 0), c.Node(0).Master()
	for _, name := range []string{"alpha", "omega"} {
		testenv.Eventually(t, "the app of "+name, func() bool {
			status, _ := admin.post("/service/marathon/v2/apps", `{"id": "/`+name+`/web", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 32}`)
			return status/100 == 2
		})
	}
	admin.page("", http.StatusOK, "Running tasks</span><b>2<")
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"ann"}, Grant: "tenant", Apps: []string{"/alpha"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ann"})
	require.NoError(t, err)
	ann := admin.with("Authorization", "Bearer "+token.Token)

	token, err = m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ben", Groups: []string{"guests"}})
	require.NoError(t, err)
	ben := admin.with("Authorization", "Bearer "+token.Token)
	require.NotContains(t, ben.page("", http.StatusOK, "No rule of the policy names &#34;ben&#34; (groups: guests)"), "healthy")

	ann.page("", http.StatusOK, "Running tasks</span><b>1<")
	list := ann.page("tasks", http.StatusOK, "alpha_web")
	ofMarathon := html.UnescapeString(regexp.MustCompile(`href="(tasks\?framework=[^"]*)"`).FindStringSubmatch(list)[1])
	for _, page := range []string{"tasks", "slave?id=s-1", ofMarathon} {
		require.NotContains(t, ann.page(page, http.StatusOK, "alpha_web"), "omega", page)
	}

	// Her waiting app and pod are in the queue, although their demands are Marathon's.
	for _, name := range []string{"alpha", "omega"} {
		status, text := admin.post("/service/marathon/v2/apps", `{"id": "/`+name+`/huge", "cmd": "true", "cpus": 999, "mem": 32, "instances": 5}`)
		require.Equal(t, http.StatusCreated, status, text)
	}
	status, text := admin.post("/service/marathon/v2/pods", `{"id": "/alpha/pod", "containers": [
		{"name": "a", "exec": {"command": {"shell": "true"}}, "resources": {"cpus": 999, "mem": 32}}]}`)
	require.Equal(t, http.StatusCreated, status, text)
	require.NotRegexp(t, `#\w+</(span|a)>`, admin.page("queue", http.StatusOK, "3 items in the queue"), "a demand's suffix is shown")
	require.NotContains(t, ann.page("queue", http.StatusOK, "2 items in the queue", "alpha_huge", "alpha_pod"), "omega")
	require.NotContains(t, ann.page("", http.StatusOK, "Waiting tasks</span><b>6<", "your tasks only"), "omega")

	admin.page("usage?since=7d", http.StatusOK, "CPU hours by day", `<rect class="bar-running"`, `data-key="*"`)
	admin.page("usage?since=never", http.StatusBadRequest, "must be a date")
	ann.page("usage", http.StatusOK, "No use that you may see") // the default role is not hers

	get := func(path string) string {
		answer, body := ann.do(http.MethodGet, path, "")
		require.Equal(t, http.StatusOK, answer.StatusCode, body)
		return body
	}
	require.Contains(t, get("/queue"), `"total":2`)
	require.NotContains(t, get("/queue"), "omega")
	require.Contains(t, get("/roles"), `"name":"*"`, "the role has no setting, and no framework that she sees")
}

func TestTenantSeesOnlyItsOwnProblems(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
	}})
	admin, m := newReader(t, c, 0), c.Node(0).Master()
	for name, cmd := range map[string]string{"alpha": "exit 3", "omega": "exit 4"} {
		testenv.Eventually(t, "the app of "+name, func() bool {
			status, _ := admin.post("/service/marathon/v2/apps", `{"id": "/`+name+`/web", "cmd": "`+cmd+`", "cpus": 0.1, "mem": 32}`)
			return status/100 == 2
		})
	}
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"*"}, Apps: []string{"/alpha"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ann"})
	require.NoError(t, err)
	ann := admin.with("Authorization", "Bearer "+token.Token)

	admin.page("services", http.StatusOK, "exited with status 3", "exited with status 4")
	for _, page := range []string{"services", "service?id=/alpha/web"} {
		require.NotContains(t, ann.page(page, http.StatusOK, "service-unavailable", "exited with status 3"), "omega")
	}
}
