package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The pages leave out no framework, and give the true reason for what does not happen.
func TestReasons(t *testing.T) {
	testenv.Programs(t, "chromium")
	w := startWorld(t, func(cfg *meros.Config) { cfg.Master.ReregisterTimeout = 10 * time.Second })
	browser := startBrowser(t)
	step := func(name string, run func(*testing.T, *tab)) {
		t.Run(name, func(t *testing.T) { run(t, newTab(t, browser)) })
	}
	url := func(page string) string { return w.url(w.Leader(), page) }
	const small = "cpus:0.1;mem:32"
	const export = `{"name": "export", "command": "true", "schedule": "R/2999-01-01T03:00:00Z/P1D"}`

	step("SchedulersOfAnyName", func(t *testing.T, p *tab) {
		require.NoError(t, w.Node(3).Register("m3", marathon.Service(marathon.Config{})))
		require.NoError(t, w.Node(3).Register("after-marathon", chronos.Service(chronos.Config{})))
		w.submit(t, "POST", "/m3/v2/apps", appJSON("/blog", serves, 0))
		w.submit(t, "POST", "/after-marathon/v1/scheduler/iso8601", export)
		w.announce(t, "marathon-old", "http://127.0.0.1:1") // has no label

		p.open(url("services"))
		p.see("main .tabs", "m3", "marathon-old")
		require.NotContains(t, p.text("main .tabs"), "after-marathon")
		p.click("main .tabs a", "m3")
		p.see("#apps", "/blog")

		p.open(url("jobs"))
		p.click("main .tabs a", "after-marathon")
		p.see("#job-list", "export")
	})

	step("BulkRetrySaysWhyNot", func(t *testing.T, p *tab) {
		var jobs []launcher.Task
		for i := range 120 {
			parent, child := laterJob(fmt.Sprint("parent-", i), "parent"), shell(fmt.Sprint("child-", i), small, "true", 0)
			child.Task.Name, child.After = "child", []string{fmt.Sprint("parent-", i)}
			jobs = append(jobs, parent, child)
		}
		require.NoError(t, w.jobs.Enqueue(t.Context(), jobs...))
		p.open(url("batch?name=parent"))
		p.confirm("Cancel 120 unfinished", "Cancelled 120 jobs.")

		p.allow("status of 409")
		p.open(url("batch?name=child"))
		p.refused("Retry 120 failed", "Retried 0 jobs. 120 jobs could not be retried", `dependency "parent-0"`, "retry that job first")
		require.NoError(t, w.jobs.Retry(t.Context(), "parent-0"))
		p.refused("Retry 120 failed", "Retried 1 job. 119 jobs could not be retried", `dependency "parent-1"`)
	})

	step("QueueNamesTheConstraint", func(t *testing.T, p *tab) {
		onePerHost := []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.MaxPer, Value: "1"}}
		gang := func(id, resources string) launcher.Group {
			g := launcher.Group{ID: id}
			for i := range 5 {
				task := shell(fmt.Sprint(id, i), resources, "true", 0)
				task.Retry, task.Set, task.Constraints = nil, id, onePerHost
				g.Tasks = append(g.Tasks, task)
			}
			return g
		}
		racked := shell("racked", small, "true", 0)
		racked.Constraints = []launcher.Constraint{{Field: "rack", Op: launcher.Is, Value: "z"}}
		l := w.launcher(t, "picky", "picky")
		require.NoError(t, l.Submit(racked))
		require.NoError(t, l.SubmitGroup(gang("spread", small)))
		require.NoError(t, l.SubmitGroup(gang("huge", "cpus:64;mem:32")))

		for search, advice := range map[string]string{
			"racked": `constraints (attribute "rack"`,
			"spread": "constraints (at most 1 task per hostname)",
			"huge":   "or ask for less", // it would not fit without its constraint either
		} {
			p.open(url("queue?q=" + search))
			p.see(".advice", advice)
		}
	})

	step("PauseMentionsTheRetry", func(t *testing.T, p *tab) {
		w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", export)
		p.open(url("job?name=export"))
		p.click("main button", "Pause")
		p.see("dialog[open]", "retry that is waiting is dropped")
	})

	step("VolumeOnAnUnreachableSlave", func(t *testing.T, p *tab) {
		survivor := (w.Leader() + 1) % 3
		roles := framework.Config{Roles: []string{"data"}}
		require.NoError(t, w.Node(survivor).Register("marathon-data", marathon.Service(marathon.Config{Framework: roles})))
		w.submitTo(t, survivor, "POST", "/marathon-data/v2/apps", `{"id": "/db", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 32,
			"role": "data", "portDefinitions": [], "constraints": [["hostname", "CLUSTER", "node3"]],
			"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 1}}]}}`)
		p.open(url("services"))
		p.click("main .tabs a", "marathon-data")
		p.click("#apps td > a", "/db")
		p.see("#volumes", "in-use")
		p.see("#instances", "1 of 1 running")
		w.Crash(3)
		p.see("#volumes", "unreachable")
	})
}
