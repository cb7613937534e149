package console_test

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

const (
	servingCommand = "exec sleep 3600"
	lastGoodButton = "Roll back to last good version"
	noGoodVersion  = "no good version to roll back to"
	neverAvailable = "seen fully available"
)

func startSchedulers(t *testing.T) (*clustertest.Cluster, reader) {
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
		require.NoError(t, n.Register("chronos", chronos.Service(chronos.Config{})))
	}})
	r := newReader(t, c, 0)
	r.page("services", http.StatusOK, "No services yet")
	r.page("jobs", http.StatusOK, "No jobs yet")
	return c, r
}

// quickApp defines an app that fails and becomes available without much delay.
func quickApp(id, cmd, constraints string) string {
	minUptime := 1
	if strings.HasPrefix(cmd, "exit ") {
		minUptime = 600 // a busy machine delays the report of a crash
	}
	return fmt.Sprintf(`{"id": %q, "cmd": %q, "constraints": [%s], "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"backoffSeconds": 1, "backoffFactor": 1.2, "upgradeStrategy": {"minUptimeSeconds": %d}}`, id, cmd, constraints, minUptime)
}

func (r reader) putApps(apps ...string) {
	r.t.Helper()
	answer, text := r.with("Content-Type", "application/json").do(http.MethodPut, "/service/marathon/v2/apps", "["+strings.Join(apps, ",")+"]")
	require.Equal(r.t, http.StatusOK, answer.StatusCode, text)
}

// dialog returns the question that an action asks, and the action that confirms it.
func (r reader) dialog(method, action string) (question struct{ Message, Action string }) {
	r.t.Helper()
	var text string
	if method == http.MethodPost {
		_, text = r.post("/ui/"+action, "")
	} else {
		_, text = r.do(method, "/ui/"+action, "")
	}
	require.NoError(r.t, json.Unmarshal([]byte(text), &question), text)
	require.NotEmpty(r.t, question.Action, text)
	return question
}

// lastAttribute returns the value of the last attribute in a page that matches a pattern with one group.
func lastAttribute(t *testing.T, page, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, found, pattern)
	return html.UnescapeString(found[len(found)-1][1])
}

func TestRemedies_OfAStuckRelease(t *testing.T) {
	t.Parallel()
	_, r := startSchedulers(t)
	r.putApps(quickApp("/cart", servingCommand, ""), quickApp("/pay", servingCommand, ""))
	r.page("services", http.StatusOK, "2 services")
	testenv.Eventually(t, "the first release ends", func() bool {
		return !strings.Contains(r.page("services", http.StatusOK), "Deployments in progress")
	})
	r.putApps(quickApp("/cart", "exit 3", ""), quickApp("/pay", servingCommand, `["dial", "LIKE", "sideways"]`))

	r.page("service?id=/pay", http.StatusOK, "no slave matches its constraints")
	assert.NotContains(t, r.page("service?id=/cart", http.StatusOK, lastGoodButton, "or roll it back"), noGoodVersion)
	assert.Contains(t, r.dialog(http.MethodPost, "scale?id=/cart&instances=2").Message, "New instances run the version that is being deployed")
	assert.NotContains(t, r.dialog(http.MethodPost, "scale?id=/cart&instances=0").Message, "New instances")

	rollback := r.dialog(http.MethodGet, "rollback?id=/cart")
	assert.Regexp(t, "also changes /pay.*go on in a deployment of their own", rollback.Message)
	assert.NotContains(t, rollback.Message, neverAvailable)
	status, text := r.post("/ui/"+rollback.Action, "")
	require.Equal(t, http.StatusOK, status, text)
	r.page("service?id=/pay", http.StatusOK, "Deployments in progress")

	page := r.page("service?id=/cart", http.StatusOK, neverAvailable)
	assert.Equal(t, 1, strings.Count(page, neverAvailable))
	broken := lastAttribute(t, page, neverAvailable+`.*?data-preview="([^"]*)"`)
	assert.Contains(t, r.dialog(http.MethodGet, broken).Message, neverAvailable)
}

func TestService_ShowsATrial(t *testing.T) {
	t.Parallel()
	_, r := startSchedulers(t)
	first := quickApp("/web", servingCommand, "")
	r.putApps(first)
	r.page("service?id=/web", http.StatusOK, "Was fully available")
	testenv.Eventually(t, "the first release ends", func() bool {
		return !strings.Contains(r.page("services", http.StatusOK), "Deployments in progress")
	})

	r.putApps(strings.Replace(first, "{", `{"healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}, "delaySeconds": 0}],`, 1))
	r.page("service?id=/web", http.StatusOK, "The upgrade is on trial for about", "the old ones stay")
	r.page("services", http.StatusOK, "Step 1 of 1: on trial for about")
}

func TestRemedies_DoNotOfferARejectedVersion(t *testing.T) {
	t.Parallel()
	_, r := startSchedulers(t)
	settled := func(versions int) (page string) {
		testenv.Eventually(t, "the deployment ends", func() bool {
			page = r.page("service?id=/web", http.StatusOK)
			return strings.Count(page, "Was fully available") == versions && !strings.Contains(page, "Deploy")
		})
		return page
	}
	r.putApps(quickApp("/web", servingCommand, ""))
	settled(1)
	r.putApps(quickApp("/web", "exec sleep 3601", ""))
	settled(2)

	status, text := r.post("/ui/"+r.dialog(http.MethodGet, "rollback?id=/web").Action, "")
	require.Equal(t, http.StatusOK, status, text)
	assert.NotContains(t, settled(3), lastGoodButton)
}

func TestRemedies_WithoutAGoodVersion(t *testing.T) {
	t.Parallel()
	_, r := startSchedulers(t)
	r.putApps(quickApp("/fresh", "exit 1", ""))
	r.page("service?id=/fresh", http.StatusOK, noGoodVersion, "No instances", "See what it waits for")

	status, text := r.post("/ui/"+r.dialog(http.MethodPost, "restart?id=/fresh").Action, "")
	require.Equal(t, http.StatusOK, status, text)
	assert.NotContains(t, r.page("service?id=/fresh", http.StatusOK, "deployment-stuck", noGoodVersion), "roll it back")
}

func TestPod_LinksToTheContainerThatFailed(t *testing.T) {
	t.Parallel()
	_, r := startSchedulers(t)
	status, text := r.post("/service/marathon/v2/pods", `{"id": "/pair", "containers": [
		{"name": "sound", "exec": {"command": {"shell": "exec sleep 3600"}}, "resources": {"cpus": 0.1, "mem": 32}},
		{"name": "broken", "exec": {"command": {"shell": "exit 9"}}, "resources": {"cpus": 0.1, "mem": 32}}]}`)
	require.Equal(t, http.StatusCreated, status, text)

	output := lastAttribute(t, r.page("service?id=/pair", http.StatusOK, "failed-output"), `failed-output"><a href="([^"]*)"`)
	require.Regexp(t, `^task\?.*\.broken`, output)
	r.page(output, http.StatusOK, "exited with status 9")
}

func TestPausedJob_AndAViewer(t *testing.T) {
	t.Parallel()
	c, r := startSchedulers(t)
	status, text := r.post("/service/chronos/v1/scheduler/iso8601", `{"name": "export", "command": "true", "schedule": "R/2999-01-01T03:00:00Z/P1D"}`)
	require.Equal(t, http.StatusNoContent, status, text)
	for _, step := range [][2]string{{"pause", "is paused"}, {"run", "Press Resume"}, {"resume", "its next run is on Jan 1, 2999"}, {"run", "is queued"}} {
		_, text = r.post("/ui/"+step[0]+"?name=export", "")
		assert.Contains(t, text, step[1])
	}

	m := c.Node(0).Master()
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"vera"}, Actions: []access.Action{access.UseService}, Frameworks: []string{"name:marathon", "name:chronos"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "vera", Groups: []string{access.GroupViewer}})
	require.NoError(t, err)
	vera := r.with("Authorization", "Bearer "+token.Token)
	vera.page("services", http.StatusOK, "No services that you may see")
	vera.page("jobs", http.StatusOK, "No jobs that you may see")
	r.page("services", http.StatusOK, "No services yet")
}
