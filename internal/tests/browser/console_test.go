package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-rod/rod/lib/input"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// The steps share one cluster and one browser, and build on each other.
func TestConsole(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	follower := func() int { return (w.Leader() + 1) % 3 }

	step("Empty", func(t *testing.T, p *tab) {
		p.open("http://" + w.Masters()[follower()] + "/")
		p.see("main", "The cluster is healthy.", "Nothing is waiting", "meros run -- echo hello")
		p.click("nav a", "Tasks")
		p.see("main", "None is active")
		p.picture("empty")
	})
	more := w.fill(t)
	say := func(line string) {
		f, err := os.OpenFile(more, os.O_APPEND|os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = fmt.Fprintln(f, line)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}

	step("Pages", func(t *testing.T, p *tab) {
		p.open(w.url(follower(), "queue"))
		p.see("main", "Planned", "Starts in", "Infeasible", "meros quota batch --limit", "Timeline", "ends in")
		p.inspect("queue")
		p.click("nav a", "Roles")
		p.see("main", "research/vision", "guarantee", "At its limit", "preempts for its guarantee")
		p.inspect("roles")
		p.click("nav a", "Slaves")
		p.see("#fleet", "node0", "node3", "%")
		p.inspect("slaves")
		p.click("#fleet a", "node0")
		p.see("main", "Reservations", "static", "epoch-")
		p.inspect("slave")
		p.click("nav a", "Frameworks")
		p.see("main", "marathon", "storefront")
		p.inspect("frameworks")
		p.click("nav a", "Tasks")
		p.see("main", "ticker", "load-1")
		p.inspect("tasks")
		p.click("nav a", "Services")
		p.see("main", "/shop/api", "2 of 2 running, 2 healthy", "Deployments in progress")
		p.inspect("services")
		p.click("nav a", "Usage")
		p.see("main", "CPU hours", "Latest days", "research/vision")
		p.inspect("usage")
		p.click("nav a", "Cron jobs")
		p.click("main a", "reindex")
		p.see("#runs", "Missed")
		p.inspect("job-missed")
		p.click("nav a", "Overview")
		p.see("main", "Leader", "Follower", "CPU allocated", "Recent events", "can never start")
		p.resize(1300, 900)
		require.Equal(t, "0", p.eval(`() => {
			const [cpu, memory] = [...document.querySelectorAll("#charts .chart")].map(e => e.getBoundingClientRect().top);
			return memory - cpu;
		}`), "the charts are out of line")
		p.resize(1360, 900)
		p.inspect("overview")
		p.eval(`() => history.back()`)
		p.see("h1", "reindex")
		p.requireNoReload()
	})

	// The gang's reservation would hold up the tasks of the next steps.
	require.NoError(t, w.gang.Kill("finetune", nil))

	step("Keyboard", func(t *testing.T, p *tab) {
		p.open(w.url(w.Leader(), ""))
		p.see("#live", "Live")
		p.press('9')
		p.see("main", "ticker", "load-1")
		p.press(input.Slash, 't', 'i', 'c', 'k')
		p.miss("main", "load-1")
		require.Equal(t, "tick", p.eval(`() => document.activeElement.value`), "an update took the focus or the text from the search")
		require.Equal(t, "?q=tick", p.eval(`() => location.search`))
		p.press(input.Escape, 'j', input.Enter)
		p.see("h1", "ticker")
		background := func() string { return p.eval(`() => getComputedStyle(document.body).backgroundColor`) }
		light := background()
		p.press('t')
		dark := background()
		require.NotEqual(t, light, dark)
		p.open(w.url(w.Leader(), ""))
		require.Equal(t, dark, background(), "the theme was forgotten")
	})

	step("LiveLog", func(t *testing.T, p *tab) {
		p.open(w.url(follower(), "tasks"))
		p.click("main a", "ticker")
		p.see(".log", "listening on port 8080")
		say("\x1b[32mGET\x1b[0m /cart 200")
		p.see(".log", "GET /cart 200")
		p.see("main", "Staging", "Running", "96 MiB of 256 MiB", "0.25 of 1")
		p.inspect("task")
		require.Equal(t, 1, strings.Count(p.text(".log"), "listening"))
		p.click(".tabs a", "stderr")
		p.see(".log", "warming up")
		p.click(".tabs a", "Files")
		p.see("#output table", "stdout", "stderr")
		p.inspect("files")
	})

	step("Kill", func(t *testing.T, p *tab) {
		p.open(w.url(follower(), "tasks?q=victim"))
		p.click("main a", "victim")
		p.click("main button", "Kill")
		p.see("dialog[open]", "Kill victim?")
		p.picture("confirm")
		p.click("dialog[open] button", "Go back")
		require.False(t, w.audited(access.KillTask, access.Allowed))
		p.confirm("Kill", "being killed")
		p.see("h1", "Killed")
		require.True(t, w.audited(access.KillTask, access.Allowed))
	})

	step("Services", func(t *testing.T, p *tab) {
		p.open(w.url(follower(), "service?id=/search"))
		p.see("main", "An instance has not started")
		p.open(w.url(follower(), "service?id=/shop/cache"))
		p.click("main button", "Scale")
		p.eval(`() => { document.getElementById("confirm-value").value = "0" }`)
		p.submit("to 0 instances")
		p.see("h1", "Suspended")
		p.click("#versions button", "Roll back")
		p.see("dialog[open]", "with 1 instance instead of 0")
		p.submit("back")
		p.see("h1", "Running")
		before := p.text("#instances td a")
		p.confirm("Restart", "Restarting")
		p.miss("#instances", before)
		p.see("h1", "Running")
		p.see("#versions", "Restarted", "Scaled from 1 to 0")
		p.inspect("service")
		p.open(w.url(follower(), "tasks?q=/shop/api"))
		p.see("main", "2 tasks", "shop_api.")
	})

	step("Jobs", func(t *testing.T, p *tab) {
		p.open(w.url(follower(), "job?name=export"))
		p.confirm("Run now", "queued to run")
		p.see("#runs", "Succeeded")
		p.see("#graph", "archive", "Failed")
		p.inspect("job")
		p.click("#runs a", "")
		p.see(".log", "exported")
		p.click("nav a", "Cron jobs")
		p.see("main", "Dependencies", "1 failed", "Every day at 03:00 UTC")
		p.inspect("jobs")
	})

	step("Batch", func(t *testing.T, p *tab) { w.testBatch(t, p, w.url(follower(), "")) })

	step("HostileNames", func(t *testing.T, p *tab) {
		script := "printf '%s\\n' '" + hostile + "'; echo '<script>alert(3)</script>' > '<b onclick=x>.html'; " +
			"head -c 4096 /dev/zero > core; seq 100000 > long; exec sleep 3600"
		task := shell("odd", "cpus:0.1;mem:32", script, 0)
		task.Task.Name, task.Task.Labels = hostile+"\u202e", []resource.Label{{Key: hostile, Value: hostile}}
		task.Task.MaxCompletion = 10 * time.Minute
		require.NoError(t, w.launcher(t, hostile, "web").Submit(task))
		for _, page := range []string{"frameworks", "", "tasks"} {
			p.open(w.url(w.Leader(), page))
			p.see("main", `"><img src=x`)
			require.False(t, p.has("main img, main script"))
		}
		p.click("main td a", "<script>")
		p.see("h1", hostile)
		p.see(".log", hostile)
		p.see("#details", hostile+"="+hostile)
		require.NotContains(t, p.text("body"), "\u202e")
		p.click("main button", "Kill")
		p.see("dialog[open]", hostile)
		p.press(input.Escape)
		p.inspect("hostile")
		for file, text := range map[string]string{"<b onclick=x>.html": "<script>alert(3)</script>", "core": "binary data", "long": "\n100000"} {
			p.click(".tabs a", "Files")
			p.click("#output td a", file)
			p.see(".log", text)
			if file == "long" {
				require.NotContains(t, p.text(".log"), "\n80000\n")
				p.click("button", "Load earlier")
				p.see(".log", "\n80000\n")
			}
		}
		require.False(t, p.has("img, body script, main b[onclick]"))
	})

	step("Prefix", func(t *testing.T, p *tab) {
		mux := http.NewServeMux()
		mux.Handle("/ops/cluster/", w.Node(follower()).Handler())
		host := httptest.NewServer(mux)
		defer host.Close()
		defer host.CloseClientConnections()
		p.open(host.URL + "/ops/cluster/")
		p.see("#live", "Live")
		p.click("nav a", "Tasks")
		p.click("main a", "ticker")
		say("under a prefix")
		p.see(".log", "under a prefix")
		require.Equal(t, host.URL+"/ops/cluster/ui/task", p.eval(`() => location.origin + location.pathname`))
		p.open("about:blank")
	})

	step("Viewer", func(t *testing.T, p *tab) {
		p.allow("status of 401", "status of 403")
		link := w.signInLink(t, "vera", access.GroupViewer)
		p.open(link)
		p.see(".side", "Signed in as vera")
		require.NotContains(t, p.eval(`() => location.href + document.cookie`), "=")
		p.click("nav a", "Tasks")
		p.click("main a", "ticker")
		p.see("main", "You may not read this task's output")
		require.False(t, p.has("#kill"))
		require.Equal(t, "403", p.eval(`async () => (await fetch("kill" + location.search,
			{method: "POST", headers: {"Content-Type": "application/json"}})).status`))
		require.True(t, w.audited(access.KillTask, access.Denied))
		p.click("#details a", "node")
		p.see("main", "Allocated")
		require.False(t, p.has("main button"))
		p.click("#signout", "")
		p.miss(".side", "vera")
		p.open(link)
		p.see("main", "This link has expired or has been used.", "meros ui")
		p.inspect("signin")
	})

	// The page's own master is the leader, and dies. The page goes on with another one.
	step("Failover", func(t *testing.T, p *tab) {
		p.allow("net::ERR_", "status of 502", "status of 503", "status of 404")
		old := w.Leader()
		p.open(w.signInLink(t, "otto", access.GroupOperator))
		p.open(w.url(old, ""))
		p.see("#live", "Live")
		w.Kill(old)
		p.see("#masters", "Not answering")
		p.see("#masters li:has(.good)", w.Masters()[w.Leader()])
		p.see("#live", "Live")
		p.picture("failover")
		p.click("nav a", "Slaves")
		p.click("#fleet a", fmt.Sprint("node", w.Leader()))
		p.confirm("Drain", "draining")
		p.see("h1", "Drain")
		p.confirm("Reactivate", "takes tasks again")
		p.see("h1", "Active")
		p.see(".side", "Signed in as otto")
		p.requireNoReload()
	})
}
