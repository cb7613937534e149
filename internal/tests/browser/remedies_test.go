package browser

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

const (
	serves  = "exec sleep 3600"
	crashes = "exit 7 # " + hostile
)

// appJSON defines an app that fails, restarts and becomes available without much delay.
func appJSON(id, cmd string, instances int) string {
	minUptime := 1
	if cmd == crashes {
		minUptime = 600 // a busy machine delays the report of a crash
	}
	return fmt.Sprintf(`{"id": %q, "cmd": %q, "instances": %d, "cpus": 0.1, "mem": 32, "portDefinitions": [],
		"backoffSeconds": 1, "backoffFactor": 1.5, "upgradeStrategy": {"minUptimeSeconds": %d}}`, id, cmd, instances, minUptime)
}

func podJSON(cmd string) string {
	return fmt.Sprintf(`{"id": "/pair", "containers": [{"name": "main", "resources": {"cpus": 0.1, "mem": 32},
		"exec": {"command": {"shell": %q}}}]}`, cmd)
}

type appTask struct {
	ID        string
	Available bool
}

type appState struct {
	Cmd              string
	Instances        int
	VersionAvailable bool
	Deployments      []struct{ ID string }
	Tasks            []appTask
}

// app asks Marathon, and not the console.
func (w *world) app(t *testing.T, id string) appState {
	answer, err := http.Get("http://" + w.Node(3).Addr() + "/service/marathon/v2/apps" + id)
	require.NoError(t, err)
	defer answer.Body.Close()
	require.Equal(t, http.StatusOK, answer.StatusCode, id)
	var body struct{ App appState }
	require.NoError(t, json.NewDecoder(answer.Body).Decode(&body))
	return body.App
}

func (w *world) awaitApp(t *testing.T, id, cmd string, instances int) {
	testenv.Eventually(t, fmt.Sprintf("%d instances of %q in %s", instances, cmd, id), func() bool {
		a := w.app(t, id)
		return a.Cmd == cmd && a.Instances == instances && a.VersionAvailable && len(a.Deployments) == 0
	})
}

// scale enters a number in the dialog of the button Scale, and confirms it.
func (p *tab) scale(instances int) {
	p.click("main button", "Scale")
	p.eval(`n => { document.getElementById("confirm-value").value = n }`, instances)
	p.click("dialog[open] button.primary", "Scale")
}

// An operator finds what is wrong with services, and mends it. The steps build on each other.
func TestRemedies(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	url := func(page string) string { return w.url((w.Leader()+1)%3, page) }

	w.submit(t, "PUT", "/marathon/v2/apps", "["+appJSON("/stuck", serves, 1)+","+appJSON("/web", serves, 2)+"]")
	w.submit(t, "POST", "/marathon/v2/pods", podJSON(serves))
	w.submit(t, "POST", "/marathon/v2/apps", appJSON("/crash", crashes, 1))
	w.submit(t, "POST", "/marathon/v2/apps", `{"id": "/sick", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 32, "portDefinitions": [], "healthChecks": [
		{"protocol": "COMMAND", "command": {"value": "false"}, "delaySeconds": 0, "gracePeriodSeconds": 0, "intervalSeconds": 2, "timeoutSeconds": 1, "maxConsecutiveFailures": 1}]}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "export", "command": "true", "schedule": "R/2999-01-01T03:00:00Z/P1D"}`)
	w.awaitApp(t, "/stuck", serves, 1)
	w.awaitApp(t, "/web", serves, 2)

	step("Problems", func(t *testing.T, p *tab) {
		p.open(url("service?id=/pair"))
		p.see("#versions", "Was fully available")
		// One release breaks /stuck and adds /young.
		w.submit(t, "PUT", "/marathon/v2/apps", "["+appJSON("/stuck", crashes, 1)+","+appJSON("/young", serves, 1)+"]")
		w.submit(t, "PUT", "/marathon/v2/pods/pair?force=true", podJSON("exit 9"))

		for id, want := range map[string][]string{
			"/crash": {"has 0 of 1 instances available", "exited with status 7", "meros logs /crash"},
			"/sick":  {"has 0 of 1 instances available", "health check", "meros logs /sick"},
			"/stuck": {"is stuck with 0 of 1 new instances", "exited with status 7", "roll it back"},
			"/pair":  {"is stuck with 0 of 1 new instances", "exited with status 9", "roll it back"},
		} {
			p.open(url("services"))
			p.see(`tr[data-key="`+id+`"] + tr.below`, want...)
			p.click("#apps td > a", id)
			p.see("#troubles", want...)
			require.Equal(t, id == "/stuck" || id == "/pair", p.has("#rollback"), "%s has a good version", id)
			require.False(t, p.has("main img, main script"))
			p.picture("broken-" + id[1:])
		}
		p.open(url("services"))
		p.see(`tr[data-key="/stuck"]`, "Stuck")
		require.False(t, p.has(`tr[data-key="/web"] + tr.below`))
		p.inspect("broken-services")

		p.open(url("service?id=/pair"))
		p.inspect("pod")
		p.click("#failed-output a", "")
		p.see("h1", "Failed")
	})

	step("ObjectProblems", func(t *testing.T, p *tab) {
		sites, err := controller.New(controller.Kind[struct{}, string]{Name: "site",
			Reconcile: func(*controller.Object[struct{}, string], *controller.Pass) error { return errors.New(hostile) }}, controller.Config{})
		require.NoError(t, err)
		require.NoError(t, w.Node(3).Register("site", sites.Serve))
		_, err = sites.Apply(t.Context(), "blog", struct{}{})
		require.NoError(t, err)

		p.open(url("frameworks"))
		p.click("main a", "its objects")
		p.see(`tr[data-key="blog"] + tr.below`, "object-failing", hostile)
		p.picture("broken-objects")
		p.click("main td > a", "blog")
		p.see("#troubles", "object-failing", hostile)
		require.False(t, p.has("main img, main script"))
		p.picture("broken-object")
	})

	step("ScaleWhileStuck", func(t *testing.T, p *tab) {
		p.allow("status of 409")
		p.open(url("service?id=/crash"))
		for _, scale := range [][2]int{{1, 2}, {2, 0}} {
			before := w.app(t, "/crash")
			p.scale(scale[1])
			p.see("dialog[open]", "has a deployment in progress", fmt.Sprintf("from %d to %d", scale[0], scale[1]), "Force")
			require.Equal(t, before.Deployments, w.app(t, "/crash").Deployments, "it was forced without asking")
			p.submit("Scaling /crash")
			require.Equal(t, scale[1], w.app(t, "/crash").Instances)
		}

		p.open(url("service?id=/stuck"))
		p.click("main button", "Restart")
		p.click("dialog[open] button.primary", "Restart")
		p.see("dialog[open]", "has a deployment in progress", "also changes /young", "go on in a deployment of their own")
		p.picture("force")
		p.click("dialog[open] button", "Go back")

		p.open(url("service?id=/pair"))
		p.scale(2)
		p.see("dialog[open]", "from 1 to 2")
		p.submit("Scaling /pair")
		p.see("#versions", "Scaled from 1 to 2")
	})

	step("RollBackToLastGood", func(t *testing.T, p *tab) {
		p.open(url("service?id=/stuck"))
		p.click("#rollback", "")
		p.see("dialog[open]", "with 1 instance, as now", "<script>alert(2)</script>", `→ "`+serves, "also changes /young")
		require.False(t, p.has("dialog img, dialog script"))
		p.inspect("rollback")
		p.submit("Rolling /stuck back")
		w.awaitApp(t, "/stuck", serves, 1)
		w.awaitApp(t, "/young", serves, 1) // cancelling the deployment would have deleted it
		p.miss("main", "deployment-stuck")

		p.open(url("service?id=/pair"))
		p.click("#rollback", "")
		p.see("dialog[open]", "with 2 instances, as now", `"exit 9" → "`+serves)
		p.submit("Rolling /pair back")
		p.see("#definition", serves)
		p.miss("main", "deployment-stuck")
	})

	step("ForcingKeepsOldInstances", func(t *testing.T, p *tab) {
		p.allow("status of 409")
		old := w.app(t, "/young").Tasks[0]
		w.submit(t, "PUT", "/marathon/v2/apps/young", appJSON("/young", crashes, 1))
		p.open(url("service?id=/young"))
		p.scale(2)
		p.see("dialog[open]", "from 1 to 2")
		p.submit("Scaling /young")
		p.see("#troubles", "is stuck with 0 of 2 new instances")
		require.Contains(t, w.app(t, "/young").Tasks, appTask{old.ID, true})
	})

	step("RollBackKeepsScale", func(t *testing.T, p *tab) {
		p.allow("status of 409")
		const newer = "exec sleep 3601"
		w.submit(t, "PUT", "/marathon/v2/apps/web", appJSON("/web", newer, 2))
		w.awaitApp(t, "/web", newer, 2)
		p.open(url("service?id=/web"))
		p.scale(4)
		w.awaitApp(t, "/web", newer, 4)

		const oldest = "#versions li:last-child button"
		p.click(oldest, "Roll back")
		p.see("dialog[open]", "with 4 instances, as now")
		w.submit(t, "PATCH", "/marathon/v2/apps/web", `{"instances": 5}`)
		p.click("dialog[open] button.primary", "")
		p.see("#confirm-error", "has changed since this dialog opened")
		p.click("dialog[open] button", "Go back")
		w.awaitApp(t, "/web", newer, 5)

		p.see("#versions", "Scaled from 4 to 5")
		p.click("#versions li:nth-child(3) button", "Roll back")
		p.see("dialog[open]", "with 2 instances instead of 5, so it kills 3")
		p.click("dialog[open] button", "Go back")

		p.click(oldest, "Roll back")
		p.see("dialog[open]", "with 5 instances, as now", `"`+newer+`" → "`+serves)
		p.submit("Rolling /web back")
		w.awaitApp(t, "/web", serves, 5)
	})

	step("PauseAndResume", func(t *testing.T, p *tab) {
		p.open(url("jobs"))
		p.confirm("Pause", "export is paused")
		p.see("#job-list", "Paused")
		p.picture("jobs-paused")
		p.click("main td a", "export")
		p.see("h1", "export")
		p.confirm("Resume", "export is resumed")
		p.see("main", "Next run", "Pause")
		p.miss("h1", "Paused")
		require.True(t, w.audited(access.WriteJob, access.Allowed))
	})

	// The built-in viewer sees no apps or jobs at all, so this one has a rule for them.
	step("Viewer", func(t *testing.T, p *tab) {
		readsWork := access.Rule{Principals: []string{"vera"}, Actions: []access.Action{access.UseService, access.ViewApp, access.ViewJob},
			Frameworks: []string{"name:marathon", "name:chronos"}, Apps: []string{"/"}, Jobs: []string{"*"}}
		p.open(w.signInLink(t, "vera", access.GroupViewer, readsWork))
		p.see(".side", "Signed in as vera")
		p.resize(400, 800)
		p.picture("viewer-narrow")
		require.Equal(t, "true", p.eval(`() => document.querySelector(".who").getBoundingClientRect().top >=
			document.querySelector(".brand").getBoundingClientRect().bottom`), "the name has a line of its own")
		for page, text := range map[string]string{"service?id=/web": "Was fully available", "service?id=/pair": "Was fully available",
			"service?id=/sick": "service-unavailable", "jobs": "export", "job?name=export": "Next run"} {
			p.open(url(page))
			p.see("main", text)
			require.False(t, p.has("main button"), page)
		}
	})
}
