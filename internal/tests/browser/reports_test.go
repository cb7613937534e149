package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/go-rod/rod/lib/input"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// refused confirms an action, and waits for the dialog to show why it failed.
func (p *tab) refused(button string, texts ...string) {
	p.t.Helper()
	p.click("main button", button)
	p.click("dialog[open] button.primary", "")
	p.see("#confirm-error", texts...)
	p.click("dialog[open] button", "Go back")
}

// post sends an action as a page that was loaded earlier might, and returns the answer.
func (p *tab) post(action string) string {
	return p.eval(`async action => (await fetch(action, {method: "POST", headers: {"Content-Type": "application/json"}})).text()`, action)
}

// readsRightToLeft reports whether each of words lies to the left of the one before.
func (p *tab) readsRightToLeft(selector string, words ...string) bool {
	return p.eval(`(selector, words) => {
		const edges = words.map(word => {
			const texts = document.createTreeWalker(document.querySelector(selector), NodeFilter.SHOW_TEXT);
			while (texts.nextNode() && !texts.currentNode.data.includes(word));
			const range = new Range(), at = texts.currentNode.data.indexOf(word);
			range.setStart(texts.currentNode, at);
			range.setEnd(texts.currentNode, at + word.length);
			return range.getBoundingClientRect().left;
		});
		return edges.every((edge, i) => i === 0 || edge < edges[i - 1]);
	}`, selector, words) == "true"
}

// What the pages report about work is what has happened to it.
func TestReports(t *testing.T) {
	testenv.Programs(t, "chromium")
	w, browser := startWorld(t), startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) {
			p := newTab(t, browser)
			p.allow("status of 4")
			run(t, p)
		})
	}
	url := func(page string) string { return w.url((w.Leader()+1)%3, page) }
	const never = `"schedule": "R/2999-01-01T03:00:00Z/P1D"`

	// The names of some dependents sort before their dependency's, and those of others after it.
	for kind, search := range map[string]string{"Label": "set=Label", "Word": "word-"} {
		step("BulkActionsKeepDependencies/"+kind, func(t *testing.T, p *tab) {
			var jobs []launcher.Task
			for i := range 80 {
				id := func(part string) string { return fmt.Sprintf("%s-%s%02d", kind, part, i) }
				job := func(part string) launcher.Task { return laterJob(id(part), id(part), "set", kind) }
				needs, follows := job("a"), job("z")
				needs.After, follows.AfterAny = []string{id("m")}, []string{id("m")}
				jobs = append(jobs, job("m"), needs, follows)
			}
			require.NoError(t, w.jobs.Enqueue(t.Context(), jobs...))

			p.open(url("batch"))
			p.filter("q", search)
			p.confirm("Cancel 240 unfinished", "Cancelled 240 jobs.")
			p.click("#states a", "240Cancelled")
			p.confirm("Retry 240 cancelled", "Retried 240 jobs.")
			p.see("#states", "80\nScheduled", "160\nBlocked")
		})
	}

	step("SearchWithTooManyNames", func(t *testing.T, p *tab) {
		var jobs []launcher.Task
		for i := range 300 {
			jobs = append(jobs, laterJob(fmt.Sprint("many-", i), fmt.Sprint(strings.Repeat("many", 25), i)))
		}
		require.NoError(t, w.jobs.Enqueue(t.Context(), jobs...))

		p.open(url("batch?q=many"))
		p.see("main .notice", "matches more names")
		require.False(t, p.has("#batch-list header button"))
		require.Contains(t, p.post("cancelall?q=many"), "Nothing was changed")
		p.open(url("batchjob?id=many-0"))
		p.see("h1", "Scheduled")
	})

	step("RetryNeedsItsDependency", func(t *testing.T, p *tab) {
		build, test := shell("build", "cpus:0.1;mem:32", "exit 1", 0), shell("test", "cpus:0.1;mem:32", "true", 0)
		test.After = []string{"build"}
		require.NoError(t, w.jobs.Enqueue(t.Context(), build, test))
		p.open(url("batchjob?id=test"))
		p.see("h1", "Failed")
		p.refused("Retry", `dependency "build"`, "retry that job first")
	})

	step("BatchCommandKeepsItsQuotes", func(t *testing.T, p *tab) {
		job := laterJob("quoted", "quoted")
		job.Task.Command = &offer.Command{Value: "sh", Arguments: []string{"sh", "-c", "echo a; echo b"}}
		require.NoError(t, w.jobs.Enqueue(t.Context(), job))
		p.open(url("batchjob?id=quoted"))
		p.see("#details", "sh -c 'echo a; echo b'")
	})

	step("LabelWithAnEqualsSignInItsKey", func(t *testing.T, p *tab) {
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("in-key", "odd", "a=b", "c"), laterJob("in-value", "odd", "a", "b=c")))
		for _, id := range []string{"in-key", "in-value"} {
			p.open(url("batchjob?id=" + id))
			p.click("#details a", "a=b=c")
			p.see("#batch-list h2", "1 job")
			require.Equal(t, id, p.text("#batch-list td > a"))
		}
	})

	step("RightToLeftValue", func(t *testing.T, p *tab) {
		require.NoError(t, w.jobs.Enqueue(t.Context(), laterJob("hebrew", "דוח 2024, חלק 7", "note", "שלום world סוף")))
		p.open(url("batchjob?id=hebrew"))
		p.see("#details", "2024")
		require.True(t, p.readsRightToLeft("#details dd", "דוח", "2024", "חלק", "7"))
		require.True(t, p.readsRightToLeft("#details .chip", "שלום", "world", "סוף"))
		p.click("#details a", "2024")
		p.click("#batch-list header button", "Cancel")
		p.see("dialog[open]", "2024")
		p.eval(`() => { document.getElementById("confirm").style.width = "1200px" }`)
		require.True(t, p.readsRightToLeft("#confirm-text", "דוח", "2024", "חלק", "7"))
	})

	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "flaky", "command": "exit 1", "retries": 2, `+never+`}`)
	step("CronRetryWaitsForItsTime", func(t *testing.T, p *tab) {
		p.open(url("job?name=flaky"))
		p.confirm("Run now", "queued to run")
		p.see("main .notice", "It tries again in")
		require.NotContains(t, p.text("main"), "resources.")
	})

	step("PauseDropsTheRetry", func(t *testing.T, p *tab) {
		p.open(url("job?name=flaky"))
		p.confirm("Pause", "flaky is paused")
		p.see("#runs header", "1 failed")
	})

	step("PauseExplainsRunNow", func(t *testing.T, p *tab) {
		for _, page := range []string{"job?name=flaky", "jobs"} {
			p.open(url(page))
			p.see("main", "Resume it to run it")
		}
	})

	step("ResumeSaysWhen", func(t *testing.T, p *tab) {
		p.open(url("job?name=flaky"))
		p.confirm("Resume", "next run is on Jan 1, 2999 at 03:00:00 UTC")
	})

	step("LongNames", func(t *testing.T, p *tab) {
		long := strings.Repeat("W", 80)
		w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "`+long+`", "command": "true", `+never+`}`)
		w.submit(t, "POST", "/chronos/v1/scheduler/dependency", `{"name": "child", "command": "true", "parents": ["`+long+`"]}`)
		p.resize(1280, 800)
		p.open(url("jobs"))
		p.see("#job-list", "After")
		require.Equal(t, "true", p.eval(`() => { const e = document.querySelector("#job-list .scroll"); return e.scrollWidth <= e.clientWidth }`))

		p.resize(390, 800)
		p.open(url("job?name=" + long))
		p.eval(`() => {
			const toast = document.getElementById("toast");
			new MutationObserver(() => window.fits ??= toast.scrollWidth <= toast.clientWidth).observe(toast, {childList: true});
		}`)
		p.confirm("Pause", "is paused")
		require.Equal(t, "true", p.eval(`() => window.fits`))
	})

	step("RestartWithoutInstances", func(t *testing.T, p *tab) {
		w.submit(t, "POST", "/marathon/v2/apps", appJSON("/idle", serves, 0))
		p.open(url("service?id=/idle"))
		p.see("h1", "Suspended")
		require.False(t, p.has("#restart"))
		require.Contains(t, p.post("restart?id=/idle"), "has no instances to restart")
	})

	step("ScaleSaysWhyItIsRefused", func(t *testing.T, p *tab) {
		w.submit(t, "POST", "/marathon/v2/apps", `{"id": "/single", "cmd": "true", "instances": 0, "labels": {"MARATHON_SINGLE_INSTANCE_APP": "true"},
			"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0}}`)
		p.open(url("service?id=/single"))
		p.scale(2)
		p.see("#confirm-error", "Object is not valid", "/instances: ")
	})

	step("FocusStaysAfterDrain", func(t *testing.T, p *tab) {
		p.open(url("slaves"))
		p.click("#slave-list a", "node2")
		p.see("#drain", "Drain")
		p.eval(`() => document.getElementById("drain").focus()`)
		p.press(input.Enter, input.Tab, input.Enter)
		p.see("h1", "Drain")
		require.Equal(t, "reactivate", p.eval(`() => document.activeElement.id`))
		p.confirm("Reactivate", "takes tasks again")
	})

	step("QueueNamesBatchJobs", func(t *testing.T, p *tab) {
		first, second := shell("j1", "cpus:64;mem:32", "true", 0), shell("j2", "cpus:64;mem:32", "true", 0)
		first.Task.Name, second.Task.Name = "render-film", "encode-audio" // they share a demand
		require.NoError(t, w.jobs.Enqueue(t.Context(), first, second))
		p.open(url("queue?q=render"))
		p.click("#demands a", "render-film")
		p.see("h1", "j1")
		p.open(url("queue?q=encode"))
		p.click("#waiting-jobs a", "j2")
		p.see("h1", "j2")
	})

	step("RolesCountInfeasibleWork", func(t *testing.T, p *tab) {
		require.NoError(t, w.launcher(t, "giant", "giants").Submit(shell("huge", "cpus:64;mem:32", "true", 0)))
		p.open(url("roles"))
		p.see(`tr[data-key="giants"] td[data-label="Waiting"]`, "1")
	})

	step("QueueRanksAndAdvice", func(t *testing.T, p *tab) {
		require.NoError(t, w.Node(w.Leader()).Master().SetQuota(t.Context(), "capped", nil, quantities("cpus:1")))
		l := w.launcher(t, "etl", "capped")
		require.NoError(t, l.Submit(shell("runs", "cpus:1;mem:32", serves, 0)))
		w.awaitRunning(t, 1)
		require.NoError(t, l.Submit(shell("a", "cpus:1;mem:32", serves, 0), shell("b", "cpus:1;mem:32", serves, 0),
			shell("last", "cpus:1;mem:64", serves, 0)))

		p.open(url("queue?q=last"))
		testenv.Eventually(t, "the position that the API has", func() bool {
			var queue struct {
				Demands []struct {
					ID       string
					Position int
				}
			}
			require.NoError(t, w.client.Do(t.Context(), http.MethodGet, "/queue?role=capped", nil, &queue))
			d := queue.Demands
			return len(d) == 2 && d[1].Position > 2 && p.text(".place") == fmt.Sprint(d[1].Position)
		})
		p.see(".advice", "First step", "meros quota capped --limit", "may then still wait")
	})

	step("UsageOfAHiddenRole", func(t *testing.T, p *tab) {
		p.open(w.signInLink(t, "ann", "guests", access.Rule{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"web"}}))
		p.open(url("usage?role=capped"))
		p.see("main", "No use that you may see")
		p.open(url("usage?role=web"))
		p.see("main", "No use from")
	})
}
