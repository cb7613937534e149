package browser

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(book, chapter))
	os.Exit(m.Run())
}

// hostile would run a script, or break out of an attribute, wherever it was not escaped.
const hostile = `"><img src=x onerror=alert(1)><script>alert(2)</script>`

// steadyMeter stands in for the cgroup isolator, which needs root. It reports a quarter of a cpu
// and 96 MiB for every container.
type steadyMeter struct {
	*isolationtest.Isolator
	since time.Time
}

func (m steadyMeter) Usage(context.Context, string) (isolation.Usage, error) {
	now := time.Now()
	return isolation.Usage{At: now, CPUUser: now.Sub(m.since).Seconds() / 4, MemoryBytes: 96 << 20}, nil
}

// A world is three masters and four slaves with services, jobs and competing tenants.
type world struct {
	*clustertest.Cluster
	client *client.Client
	gang   *launcher.Launcher
	jobs   *launcher.Launcher // with a store, on a master

	mu      sync.Mutex
	records []access.Record
}

func startWorld(t *testing.T, options ...func(*meros.Config)) *world {
	w := &world{}
	w.Cluster = clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 4, Resources: resource.Must("cpus:8;mem:16384;disk:8192;mem(web):1024"),
		Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.ExtraIsolators = isolation.Chain{steadyMeter{&isolationtest.Isolator{}, time.Now()}}
			cfg.Master.Auditor = access.AuditorFunc(func(r access.Record) {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.records = append(w.records, r)
			})
			for _, option := range options {
				option(cfg)
			}
		},
		Setup: func(i int, n *meros.Node) {
			if i == 0 {
				var err error
				w.jobs, err = launcher.New(launcher.Config{Store: store.InCluster()})
				require.NoError(t, err)
				require.NoError(t, n.Register("calls", w.jobs.Serve))
			}
			if i == 3 {
				require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
				require.NoError(t, n.Register("chronos", chronos.Service(chronos.Config{})))
			}
		}})
	var err error
	w.client, err = client.New(client.Config{Masters: w.Masters(), LeaderWait: time.Minute, Timeout: 2 * time.Minute})
	require.NoError(t, err)
	t.Cleanup(w.client.Close)
	return w
}

func (w *world) url(node int, page string) string {
	return "http://" + w.Masters()[node] + "/ui/" + page
}

// signInLink returns what `meros ui` prints for a new token. It also sets a policy, in
// which the test's own calls keep their rights.
func (w *world) signInLink(t *testing.T, principal, group string, rules ...access.Rule) string {
	m := w.Node(w.Leader()).Master()
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:" + access.GroupLocal}, Grant: "admin"})
	policy.Rules = append(policy.Rules, rules...)
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: principal, Groups: []string{group}})
	require.NoError(t, err)
	c, err := client.New(client.Config{Masters: w.Masters(), Token: token.Token, LeaderWait: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	link, _, err := c.ConsoleLink(t.Context())
	require.NoError(t, err)
	return link
}

// audited reports whether a master has recorded an action with a result.
func (w *world) audited(action access.Action, result access.Result) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.records {
		if r.Action == action && r.Result == result && strings.Contains(r.Request, "/ui/") {
			return true
		}
	}
	return false
}

// launcher runs a framework until the test ends.
func (w *world) launcher(t *testing.T, name, role string) *launcher.Launcher {
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{role}}})
	require.NoError(t, err)
	cfg := w.Framework(name)
	cfg.Roles, cfg.FailoverTimeout = []string{role}, time.Hour
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- l.Run(ctx, cfg) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
	})
	return l
}

func shell(id, resources, command string, limit time.Duration) launcher.Task {
	return launcher.Task{Retry: &launcher.Retry{Losses: launcher.Never}, Task: offer.Task{ID: offer.TaskID(id), Name: id, Resources: resource.Must(resources),
		MaxCompletion: limit, Command: &offer.Command{Value: command, Shell: true}}}
}

// sharedDir returns a directory that tasks can read, even if they run as another user.
func sharedDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "meros-shared-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// untilExists returns a command that waits for a file.
func untilExists(path string) string { return "until [ -e " + path + " ]; do sleep 0.1; done" }

func quantities(text string) resource.Quantities { return resource.Must(text).Quantities() }

func (w *world) awaitRunning(t *testing.T, n int) {
	var answer struct{ Tasks []struct{ ID, State string } }
	defer func() {
		if t.Failed() {
			var queue []byte
			err := w.client.Do(context.Background(), http.MethodGet, "/queue", nil, &queue)
			t.Logf("tasks: %v\nqueue: %s %v", answer.Tasks, queue, err)
		}
	}()
	testenv.Eventually(t, fmt.Sprint(n, " running tasks"), func() bool {
		running := 0
		if w.client.Do(t.Context(), http.MethodGet, "/tasks", nil, &answer) == nil {
			for _, task := range answer.Tasks {
				if task.State == "TASK_RUNNING" {
					running++
				}
			}
		}
		return running >= n
	})
}

// submit sends a definition to Marathon or Chronos, which may not have started yet.
func (w *world) submit(t *testing.T, method, path, body string) {
	w.submitTo(t, 3, method, path, body)
}

func (w *world) submitTo(t *testing.T, node int, method, path, body string) {
	testenv.Eventually(t, method+" "+path, func() bool {
		r, err := http.NewRequest(method, "http://"+w.Node(node).Addr()+"/service"+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer answer.Body.Close()
		require.True(t, answer.StatusCode/100 == 2 || answer.StatusCode >= 500, "%s: %s", body, answer.Status)
		return answer.StatusCode/100 == 2
	})
}

// fill gives every page something to show. The task "ticker" prints what is appended to the file
// whose path fill returns.
func (w *world) fill(t *testing.T) (more string) {
	m, ctx := w.Node(w.Leader()).Master(), t.Context()
	require.NoError(t, m.SetQuota(ctx, "web", quantities("cpus:4;mem:4096"), nil))
	require.NoError(t, m.SetPreempt(ctx, "web", offer.PreemptGuarantee))
	require.NoError(t, m.SetQuota(ctx, "batch", nil, quantities("cpus:4")))
	require.NoError(t, m.SetWeight(ctx, "research", 2000))

	w.submit(t, "POST", "/marathon/v2/apps", `{"id": "/shop/api", "cmd": "sleep 3600", "instances": 2, "cpus": 0.5, "mem": 512, "portDefinitions": [],
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}, "intervalSeconds": 5, "timeoutSeconds": 4, "delaySeconds": 0, "maxConsecutiveFailures": 0}]}`)
	w.submit(t, "POST", "/marathon/v2/apps", `{"id": "/shop/cache", "cmd": "sleep 3600", "cpus": 0.5, "mem": 2048, "portDefinitions": []}`)
	w.submit(t, "POST", "/marathon/v2/apps", `{"id": "/search", "cmd": "sleep 3600", "cpus": 64, "mem": 1024, "portDefinitions": []}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "export", "command": "echo exported", "schedule": "R/2999-01-01T03:00:00Z/P1D"}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/dependency", `{"name": "report", "command": "echo sent", "parents": ["export"]}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/dependency", `{"name": "verify", "command": "exit 3", "retries": 0, "parents": ["export"]}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/dependency", `{"name": "archive", "command": "true", "parents": ["report", "verify"]}`)
	w.submit(t, "POST", "/chronos/v1/scheduler/iso8601", `{"name": "reindex", "command": "true", "cpus": 64, "schedule": "R2//PT2S", "epsilon": "PT1S"}`)

	more = sharedDir(t) + "/more"
	require.NoError(t, os.WriteFile(more, []byte("listening on port 8080\n"), 0o644))
	web := w.launcher(t, "storefront", "web")
	require.NoError(t, web.Submit(shell("ticker", "cpus:1;mem:256", "echo warming up >&2; exec tail -f "+more, 0),
		shell("victim", "cpus:0.5;mem:64", "exec sleep 3600", 0), shell("migrate", "cpus:0.1;mem:32", "echo no such table >&2; exit 3", 0)))
	vision := w.launcher(t, "training", "research/vision")
	for i := range 4 {
		task := shell(fmt.Sprint("epoch-", i), "cpus:4;mem:6144", "exec sleep 3600", time.Duration(25+6*i)*time.Minute)
		task.Set, task.Constraints = "epochs", []launcher.Constraint{{Field: launcher.FieldHostname, Op: launcher.Unique}}
		require.NoError(t, vision.Submit(task))
	}
	w.awaitRunning(t, 9)
	batch := w.launcher(t, "etl", "batch")
	require.NoError(t, batch.Submit(shell("load-1", "cpus:2;mem:2048", "exec sleep 3600", 20*time.Minute),
		shell("load-2", "cpus:2;mem:2048", "exec sleep 3600", 20*time.Minute)))
	w.awaitRunning(t, 11)
	require.NoError(t, batch.Submit(shell("load-3", "cpus:2;mem:2048", "exec sleep 3600", 20*time.Minute)))
	gang := launcher.Group{ID: "finetune"}
	for i := range 3 {
		gang.Tasks = append(gang.Tasks, launcher.Task{Task: shell(fmt.Sprint("rank-", i), "cpus:5;mem:4096", "exec sleep 3600", time.Hour).Task})
	}
	w.gang = w.launcher(t, "language-model", "research/nlp")
	require.NoError(t, w.gang.SubmitGroup(gang))
	return more
}
