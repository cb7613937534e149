package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

// laterJob is a batch job that stays scheduled. Labels are pairs of keys and values.
func laterJob(id, name string, labels ...string) launcher.Task {
	job := shell(id, "cpus:0.1;mem:32", "true", 0)
	job.Task.Name, job.Start = name, time.Now().Add(6*time.Hour)
	for i := 0; i < len(labels); i += 2 {
		job.Task.Labels = append(job.Task.Labels, resource.Label{Key: labels[i], Value: labels[i+1]})
	}
	return job
}

// set changes a control of the filter as a reader would.
func (p *tab) set(name, value string) {
	p.eval(`(name, value) => {
		const control = document.querySelector("form.filters").elements[name];
		control.focus();
		control.value = value;
		control.dispatchEvent(new Event("input", {bubbles: true}));
	}`, name, value)
}

// filter sets a control, and waits for its list.
func (p *tab) filter(name, value string) {
	p.t.Helper()
	p.set(name, value)
	testenv.Eventually(p.t, "the list for "+value, func() bool {
		return p.eval(`name => new URLSearchParams(location.search).get(name)`, name) == value
	})
}

func (p *tab) seeControl(name, value string) {
	p.t.Helper()
	testenv.Eventually(p.t, fmt.Sprintf("%q in the control %s", value, name), func() bool {
		return p.eval(`name => "=" + document.querySelector("form.filters").elements[name].value`, name) == "="+value
	})
}

// What a button does is what the page around it says.
func TestButtons(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	url := func(page string) string { return w.url((w.Leader()+1)%3, page) }
	const quoted = `Say "hi" \ 'now'`
	require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("a", "bill", "customer", "A"), laterJob("b", "bill", "customer", "B"),
		laterJob("short", "corp-report", "client", "Acme"), laterJob("long", "corp-report", "client", "Acme Corp"),
		laterJob("odd", "greet", "client", quoted)))
	w.submit(t, "POST", "/marathon/v2/apps", appJSON("/web", serves, 1))
	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "huge", "command": "true", "cpus": 64, "schedule": "R/2999-01-01T03:00:00Z/P1D"}`)

	step("BulkActionsFollowTheSearch", func(t *testing.T, p *tab) {
		p.open(url("batch"))
		p.filter("q", "customer=A")
		p.click("nav a", "Batch jobs")
		p.see("#batch-list h2", "5 jobs")
		p.seeControl("q", "")
		p.click("main button", "Cancel 5 unfinished")
		p.see("dialog[open]", "No filter is set")
		p.click("dialog[open] button", "Go back")

		// The click comes before the list has followed the search.
		p.eval(`() => {
			const search = document.querySelector("input[type=search]");
			search.value = "customer=B";
			search.dispatchEvent(new Event("input", {bubbles: true}));
			document.querySelector("#batch-list header .danger").click();
		}`)
		require.False(t, p.has("dialog[open]"))
		p.see("#batch-list h2", "1 job")

		p.eval(`() => history.back()`)
		p.seeControl("q", "customer=A")
		p.filter("since", "1h")
		p.click("main button", "Cancel 1 unfinished")
		p.see("dialog[open]", "label customer=A", "submitted in the last 1h")
		p.submit("Cancelled 1 job.")
		p.click("nav a", "Batch jobs")
		p.see(`tr[data-key="a"]`, "Cancelled")
		p.see(`tr[data-key="b"]`, "Scheduled")
	})

	step("BackClosesTheDialog", func(t *testing.T, p *tab) {
		p.open(url("batch?q=customer%3DB"))
		p.click("nav a", "Batch jobs")
		p.see("#batch-list h2", "5 jobs")
		p.click("#batch-list header button", "Cancel")
		p.see("dialog[open]", "No filter is set")
		p.eval(`() => history.back()`)
		p.seeControl("q", "customer=B")
		require.False(t, p.has("dialog[open]"))
	})

	step("FailureAfterTheDialogHasClosed", func(t *testing.T, p *tab) {
		p.allow("status of 404")
		p.open(url("batchjob?id=b"))
		p.eval(`() => {
			const button = document.querySelector("main button.danger");
			button.dataset.action += "-gone";
			button.click();
			document.getElementById("confirm-form").addEventListener("submit", () => document.getElementById("confirm").close());
		}`)
		p.submit("has no job")
	})

	step("ControlsShowTheFilter", func(t *testing.T, p *tab) {
		for _, c := range [][4]string{{"Tasks", "tasks", "state", "failed"}, {"Slaves", "slaves", "state", "gone"},
			{"Services", "services", "q", "web"}, {"Cron jobs", "jobs", "q", "huge"}} {
			section, page, name, value := c[0], c[1], c[2], c[3]
			p.open(url(page))
			p.filter("q", "nothing")
			p.filter(name, value)
			p.click(".side nav a", section)
			p.seeControl("q", "")
			p.seeControl(name, "")
			p.eval(`() => history.back()`)
			p.seeControl(name, value)
		}

		p.set("q", "two ")
		p.see("main", "Nothing matches")
		p.seeControl("q", "two ") // the reader is about to type the next word
	})

	step("LabelSearch", func(t *testing.T, p *tab) {
		p.open(url("batch"))
		for _, c := range [][2]string{{`client="Acme Corp"`, "long"}, {`client=Acme`, "short"}, {`'client=Acme Corp' report`, "long"},
			{`client=Acme report`, "short"}} {
			p.filter("q", c[0])
			require.Equal(t, c[1], p.text("#batch-list td > a"), c[0])
		}
		for search, refusal := range map[string]string{`client=Acme Corp`: `client="Acme Corp"`, `client="Acme`: "no closing quote",
			`customer=A customer=B`: "two values", `b b b b b b b b customer=B`: "9 words"} {
			p.filter("q", search)
			p.see("main .notice", refusal)
			p.seeControl("q", search)
			require.False(t, p.has("main button"), search)
		}

		p.open(url("batchjob?id=odd"))
		p.click("#details a", "client="+quoted)
		p.see("#batch-list h2", "1 job")
		require.Equal(t, "odd", p.text("#batch-list td > a"))

		// The search box drops the line break, which must not disable the buttons.
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("lines", "greet", "note", "one\ntwo")))
		p.open(url("batchjob?id=lines"))
		p.click("#details a", "note=")
		p.confirm("Cancel 1 unfinished", "Cancelled 1 job.")
	})

	step("PausedCronJob", func(t *testing.T, p *tab) {
		p.open(url("job?name=huge"))
		p.confirm("Run now", "queued to run")
		p.confirm("Run now", "queued to run")
		p.see("main", "2 manual runs waiting")
		p.click("main button", "Pause")
		p.see("dialog[open]", "2 manual runs", "will still start")
		p.submit("huge is paused")
		for _, page := range []string{"job?name=huge", "jobs"} {
			p.open(url(page))
			p.see("main", "Paused", "2 manual runs waiting")
			require.Equal(t, "Resume", p.text("main button"))
		}

		// A job that has only used up its schedule may still be run.
		w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "once", "command": "true", "schedule": "R1//P1D"}`)
		p.open(url("job?name=once"))
		p.see("h1", "Disabled")
		p.confirm("Run now", "queued to run")
	})

	step("CancelTooLate", func(t *testing.T, p *tab) {
		p.allow("status of 409")
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("quick", "quick")))
		p.open(url("batchjob?id=quick"))
		p.click("main button", "Cancel")
		other := newTab(t, browser)
		other.open(url("batchjob?id=quick"))
		other.confirm("Run now", "queued to run")
		other.see("h1", "Succeeded")
		p.click("dialog[open] button.primary", "")
		p.see("#confirm-error", "has already succeeded")
	})
}

// The pages can be read without guessing.
func TestReading(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	url := func(page string) string { return w.url((w.Leader()+1)%3, page) }

	script := "cd /\nexec sleep 3600 # " + strings.Repeat("long ", 150) + "release-"
	w.submit(t, "POST", "/marathon/v2/apps", appJSON("/web", script+"1", 1))
	w.awaitApp(t, "/web", script+"1", 1)
	w.submit(t, "PUT", "/marathon/v2/apps/web", appJSON("/web", script+"2", 1))
	w.awaitApp(t, "/web", script+"2", 1)

	step("DifferencesComeIntoView", func(t *testing.T, p *tab) {
		p.resize(800, 400)
		p.open(url("service?id=/web"))
		p.eval(`() => document.getElementById("versions").scrollIntoView()`)
		p.click("#versions a", "What it changed")
		p.see("#differences", "cmd")
		require.Equal(t, "true", p.eval(`() => {
			const {top} = document.getElementById("differences").getBoundingClientRect();
			return top > -1 && top < innerHeight;
		}`))
		p.see("#differences", "release-1", "release-2")
	})

	step("RollbackShowsTheDifference", func(t *testing.T, p *tab) {
		p.open(url("service?id=/web"))
		p.click("#versions button", "Roll back")
		p.see("dialog[open]", `release-2" → "…`, `release-1"`)
	})

	step("CurrentInstances", func(t *testing.T, p *tab) {
		p.open(url("service?id=/web"))
		p.scale(2)
		w.awaitApp(t, "/web", script+"2", 2)
		p.see("#instances", "2 of 2 running")
		require.NotContains(t, p.text("#instances"), "version from")

		w.submit(t, "PUT", "/marathon/v2/apps/web", appJSON("/web", crashes, 2))
		p.see("#instances", "version from")
		p.click("#rollback", "")
		p.see("dialog[open]", "as now")
		p.submit("Rolling /web back")
		w.awaitApp(t, "/web", script+"2", 2)
		p.miss("#instances", "version from")
	})

	const first, second = "nightly-export-of-the-orders-eu", "nightly-export-of-the-orders-us"
	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601",
		`{"name": "`+first+`", "command": "cd /\ntrue", "schedule": "15 */6 * * *", "scheduleTimeZone": "Asia/Tokyo"}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/dependency", `{"name": "`+second+`", "command": "true", "parents": ["`+first+`"]}`)

	step("TimeZone", func(t *testing.T, p *tab) {
		for _, page := range []string{"jobs", "job?name=" + first} {
			p.open(url(page))
			p.see("main", "Every 6 hours at minute 15 Asia/Tokyo")
		}
	})

	step("ScriptsKeepTheirLines", func(t *testing.T, p *tab) {
		for page, text := range map[string]string{"job?name=" + first: "cd /\ntrue", "jobs": "cd / ↵ true",
			"service?id=/web": "cd /\nexec", "services": "cd / ↵ exec"} {
			p.open(url(page))
			p.see("main", text)
		}
		p.open(url("service?id=/web"))
		p.click("#instances a", "")
		p.see("#command", "cd /\nexec")
	})

	step("GraphShowsWholeNames", func(t *testing.T, p *tab) {
		p.open(url("jobs"))
		p.see("#graph text", first, second)
		require.Equal(t, "true", p.eval(`() => [...document.querySelectorAll("#graph g")].every(g =>
			g.querySelector("text").getBoundingClientRect().right < g.querySelector("rect").getBoundingClientRect().right)`))
		p.inspect("graph")
	})

	step("RightToLeftName", func(t *testing.T, p *tab) {
		const name = "דוח חודשי"
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("hebrew", name)))
		p.open(url("batch"))
		// The row says NAME · 5 s ago, and the number must not move to the other side of the name.
		p.see(`tr[data-key="hebrew"] td.text small`, name, " ago")
		require.Equal(t, "true", p.eval(`() => {
			const line = document.querySelector('tr[data-key="hebrew"] td.text small');
			const range = new Range();
			range.selectNodeContents(line);
			range.setEndBefore(line.querySelector("time"));
			return line.querySelector("time").getBoundingClientRect().left > range.getBoundingClientRect().right - 1;
		}`))
	})

	step("TasksByHostAndFramework", func(t *testing.T, p *tab) {
		l := w.launcher(t, "Storefront", "web")
		require.NoError(t, l.Submit(onHost("node1", shell("runs", "cpus:0.1;mem:32", serves, 0)),
			onHost("node1", shell("ended", "cpus:0.1;mem:32", "true", 0)), onHost("node2", shell("elsewhere", "cpus:0.1;mem:32", "true", 0))))
		p.open(url("tasks"))
		p.see(`tr[data-key$="/ended"]`, "Finished")
		p.see(`tr[data-key$="/elsewhere"]`, "Finished")
		p.filter("q", "storefront")
		p.see("#task-list h2", "3 tasks")
		p.filter("q", "storefront NODE1")
		p.see("#task-list", "2 tasks", "runs", "ended")

		// The next leader has to ask the slaves.
		w.Restart(w.Leader())
		p.allow("net::ERR_", "status of 50")
		p.open(url("tasks?q=storefront+node2"))
		p.see("#task-list", "1 task", "elsewhere")
	})
}

func onHost(name string, task launcher.Task) launcher.Task {
	task.Constraints = []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Is, Value: name}}
	return task
}
