package console_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// readerTransport is not the default one, whose connections every httptest.Server closes with itself.
var readerTransport = &http.Transport{}

// A reader sends requests to one master, with the same headers each time.
type reader struct {
	t      *testing.T
	base   string
	header http.Header
}

func newReader(t *testing.T, c *clustertest.Cluster, node int) reader {
	return reader{t, "http://" + c.Masters()[node], http.Header{}}
}

func (r reader) with(name, value string) reader {
	r.header = r.header.Clone()
	r.header.Set(name, value)
	return r
}

func (r reader) open(method, path, body string) *http.Response {
	r.t.Helper()
	request, err := http.NewRequestWithContext(r.t.Context(), method, r.base+path, strings.NewReader(body))
	require.NoError(r.t, err)
	request.Header = r.header.Clone()
	answer, err := readerTransport.RoundTrip(request)
	require.NoError(r.t, err)
	return answer
}

func (r reader) do(method, path, body string) (*http.Response, string) {
	r.t.Helper()
	answer := r.open(method, path, body)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(r.t, err)
	return answer, string(text)
}

func (r reader) post(path, body string) (int, string) {
	r.t.Helper()
	answer, text := r.with("Content-Type", "application/json").do(http.MethodPost, path, body)
	return answer.StatusCode, text
}

// page waits until a page has the status and all of texts, and returns it.
func (r reader) page(path string, status int, texts ...string) (html string) {
	r.t.Helper()
	passed := false
	defer func() {
		if !passed {
			_, content, _ := strings.Cut(html, "<main")
			r.t.Logf("%s: %.3000s", path, content)
		}
	}()
	testenv.Eventually(r.t, fmt.Sprintf("%s with status %d and %q", path, status, texts), func() bool {
		var answer *http.Response
		answer, html = r.do(http.MethodGet, "/ui/"+path, "")
		for _, text := range texts {
			if !strings.Contains(html, text) {
				return false
			}
		}
		return answer.StatusCode == status
	})
	passed = true
	return html
}

type chunk struct {
	Text, Note string
	Start, End string
}

// follow returns a function that waits for a chunk of a log with text in it or in its note.
func (r reader) follow(path string) func(text string) chunk {
	var lines *bufio.Scanner
	return func(text string) (c chunk) {
		r.t.Helper()
		for deadline := time.Now().Add(testenv.Timeout); time.Now().Before(deadline); {
			if lines == nil || !lines.Scan() {
				answer := r.with("Accept", "text/event-stream").open(http.MethodGet, "/ui/"+path, "")
				r.t.Cleanup(func() { _ = answer.Body.Close() })
				require.Equal(r.t, http.StatusOK, answer.StatusCode)
				lines = bufio.NewScanner(answer.Body)
				lines.Buffer(nil, 1<<20)
			} else if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				c = chunk{}
				require.NoError(r.t, json.Unmarshal([]byte(data), &c))
				if strings.Contains(c.Text+c.Note, text) {
					return c
				}
			}
		}
		r.t.Fatalf("no %q in %s; the last chunk was %.200v", text, path, c)
		return c
	}
}

func runLauncher(t *testing.T, c *clustertest.Cluster, name, role string) *launcher.Launcher {
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{role}}})
	require.NoError(t, err)
	cfg := c.Framework(name)
	cfg.Roles = []string{role}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- l.Run(ctx, cfg) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-done)
	})
	return l
}

// runFramework runs a framework with one task that runs and one that never fits. It returns the
// query that names the first, and its sandbox.
func runFramework(t *testing.T, c *clustertest.Cluster, name string) (query, sandbox string) {
	l := runLauncher(t, c, name, "*")
	command := &offer.Command{Value: "echo hello from " + name + "; pwd >&2; exec sleep 3600", Shell: true}
	require.NoError(t, l.Submit(
		launcher.Task{Task: offer.Task{ID: offer.TaskID(name + "-task"), Resources: resource.Must("cpus:1;mem:32"), Command: command}},
		launcher.Task{Task: offer.Task{ID: offer.TaskID(name + "-huge"), Resources: resource.Must("cpus:999;mem:32"), Command: command}}))
	testenv.Eventually(t, "the subscription", func() bool { return l.Session() != nil })
	query = fmt.Sprintf("?framework=%s&id=%s-task", l.Session().ID(), name)
	r := newReader(t, c, 0)
	r.page("task"+query, http.StatusOK, "Running")
	return query, strings.TrimSpace(r.follow("log" + query + "&file=stderr")("/").Text)
}

func TestRequests(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 2, Slaves: -1})
	r := newReader(t, c, 1-c.Leader())
	r.page("", http.StatusOK, "has no slaves yet", "Leader", `<meta name="masters"`)
	for page, command := range map[string]string{"queue": "meros run", "roles": "meros quota", "slaves": "meros slave", "frameworks": "meros run",
		"tasks?page=7": "meros run", "services": "meros marathon", "jobs": "meros chronos", "batch": "meros submit", "tasks?state=RUNNING": "Nothing matches"} {
		r.page(page, http.StatusOK, command)
	}
	for page, want := range map[string]string{"tasks?page=0": "a number from 1 to", "slaves?state=<b>": "&lt;b&gt;", "service": "the ID of an app"} {
		r.page(page, http.StatusBadRequest, want)
	}
	for _, page := range []string{"nothing", "slave?id=s-9", "task?framework=f-1&id=x", "tasks?framework=f-9", "service?id=/a", "static/nothing.js"} {
		r.page(page, http.StatusNotFound)
	}
	r.page("tasks?q="+strings.Repeat("x", 9000), http.StatusRequestURITooLong)

	answer, html := r.do(http.MethodGet, "/ui/", "")
	policy := answer.Header.Values("Content-Security-Policy")
	require.Len(t, policy, 1)
	require.Contains(t, policy[0], "default-src 'none'; script-src 'self'; style-src 'self';")
	require.NotContains(t, html, `href="/`, "an absolute link breaks under a prefix")

	answer, _ = r.with("Accept", "text/html").do(http.MethodGet, "/", "")
	require.Equal(t, "ui/", answer.Header.Get("Location"))
	answer, html = r.do(http.MethodGet, "/", "")
	require.Equal(t, http.StatusNotFound, answer.StatusCode, "only browsers are sent to the console")
	require.Contains(t, html, "/ui/")

	// A form on another site can send this type without asking first.
	answer, _ = r.with("Content-Type", "text/plain").do(http.MethodPost, "/ui/drain?id=s-1", "")
	require.Equal(t, http.StatusUnsupportedMediaType, answer.StatusCode)
	peer := "http://" + c.Masters()[c.Leader()]
	for origin, want := range map[string][]string{peer: {peer}, "http://127.0.0.1:1": nil, "null": nil} {
		for _, method := range []string{http.MethodOptions, http.MethodGet} {
			answer, _ = r.with("Origin", origin).do(method, "/ui/", "")
			require.Equal(t, want, answer.Header.Values("Access-Control-Allow-Origin"), origin)
		}
	}

	for origin, want := range map[string]int{peer: http.StatusOK, "http://127.0.0.1:1": http.StatusForbidden} {
		page := r.with("Origin", origin).with("Sec-Fetch-Site", "same-site")
		status, text := page.post("/ui/signout", "")
		require.Equal(t, want, status, text)
		status, _ = page.post("/operate", "{}")
		require.Equal(t, http.StatusForbidden, status, "only the console is open to other masters' pages")
	}

	c.Kill(c.Leader())
	answer, html = r.do(http.MethodGet, "/ui/queue", "")
	require.Contains(t, []int{http.StatusBadGateway, http.StatusServiceUnavailable}, answer.StatusCode)
	require.Contains(t, html, "static/console.js", "without its script the page would not come back")
	require.NotContains(t, html, "data-static")
}

func TestSandbox(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Slaves: 2, Configure: func(i int, cfg *meros.Config) {
		if i == 0 {
			cfg.Slave.Resources = resource.Must("cpus:0.1;mem:32") // the task runs on the other node
		}
	}})
	r := newReader(t, c, 0)
	task, sandbox := runFramework(t, c, "alpha")
	r.page("task"+task, http.StatusOK, "Staging", "Running")
	write := func(name, content string, offset int64) {
		f, err := os.OpenFile(filepath.Join(sandbox, name), os.O_CREATE|os.O_WRONLY, 0o644)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte(content), offset)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	lines := strings.Repeat("a line of the log\n", 8000)

	write("huge", lines+"the end\n", 1<<30)
	tail := r.follow("log" + task + "&file=huge")("the end")
	require.Regexp(t, `^10738\d{5}$`, tail.Start, "just after 1 GiB")
	require.True(t, strings.HasPrefix(tail.Text, "a line"))
	r.page(fmt.Sprintf("log%s&file=huge&before=%s", task, tail.Start), http.StatusOK, fmt.Sprintf(`"end":%q`, tail.Start), "a line")
	r.page("log"+task+"&file=huge&before=100000", http.StatusOK, "binary data")

	next := r.follow("log" + task + "&file=grows")
	next("has not been written yet")
	write("grows", "", 0)
	next("empty so far")
	write("grows", "the first line\n", 0)
	next("the first line")
	write("grows", "skipped to\n", 1<<20)
	next("grows faster")
	require.NoError(t, os.Truncate(filepath.Join(sandbox, "grows"), 4))
	require.Equal(t, "the ", next("rotated or truncated").Text)

	write("page.html", "<script>alert(1)</script>", 0)
	answer, body := r.with("Accept", "text/html").do(http.MethodGet, "/ui/download"+task+"&file=page.html", "")
	require.Equal(t, "<script>alert(1)</script>", body)
	require.Equal(t, "application/octet-stream", answer.Header.Get("Content-Type"))
	require.Equal(t, "nosniff", answer.Header.Get("X-Content-Type-Options"))
	require.Equal(t, "attachment; filename=page.html", answer.Header.Get("Content-Disposition"))

	write("../outside", "not the task's", 0)
	r.page("download"+task+"&file=../outside", http.StatusNotFound)

	require.NoError(t, os.Mkdir(filepath.Join(sandbox, "many"), 0o755))
	for i := range 120 {
		write(fmt.Sprintf("many/part-%03d", i), "", 0)
	}
	html := r.page("task"+task+"&tab=files&dir=many&page=2", http.StatusOK, "51 to 100 of 120", "part-050", `rel="next"`)
	require.NotContains(t, html, "part-100")

	c.Kill(1)
	r.page("task"+task+"&tab=files", http.StatusOK, "Slave node1 does not answer", "Status history")
	r.follow("log" + task + "&file=stdout")("Slave node1 does not answer")
	r.page("", http.StatusOK, "(node1) is disconnected", "slave-silent", "Unless it is restarting")
}

func TestTenants(t *testing.T) {
	t.Parallel()
	var calls *launcher.Launcher
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		calls = registerJobs(t, n)
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
		require.NoError(t, n.Register("chronos", chronos.Service(chronos.Config{})))
	}})
	admin, m := newReader(t, c, 0), c.Node(0).Master()
	lookalike := c.Node(0).Framework("omega-marathon-chronos")
	lookalike.WebURL = "http://" + c.Masters()[0] + "/nowhere"
	idle, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- idle.Run(ctx, lookalike) }()
	defer func() { stop(); <-ended }()
	admin.page("frameworks", http.StatusOK, lookalike.Name)
	own, _ := runFramework(t, c, "alpha")
	other, _ := runFramework(t, c, "omega")
	for _, name := range []string{"alpha", "omega"} {
		require.NoError(t, calls.Enqueue(t.Context(), laterJob(name+"-call", name+"-function")))
		for path, body := range map[string]string{"/service/marathon/v2/apps": `{"id": "/` + name + `/web", "cmd": "true", "cpus": 999}`,
			"/service/chronos/v1/scheduler/iso8601": `{"name": "` + name + `-job", "command": "true", "schedule": "R/2999-01-01T00:00:00Z/P1D"}`} {
			testenv.Eventually(t, path, func() bool { status, _ := admin.post(path, body); return status/100 == 2 })
		}
	}
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:local"}, Grant: "admin"},
		access.Rule{Principals: []string{"ann", "bob"}, Actions: []access.Action{access.UseService}, Frameworks: []string{"name:calls"}},
		access.Rule{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"*"}, Frameworks: []string{"name:alpha"},
			Apps: []string{"/alpha"}, Jobs: []string{"alpha-*"}},
		access.Rule{Principals: []string{"bob"}, Grant: "tenant", Roles: []string{"*"}, Frameworks: []string{"name:omega"},
			Apps: []string{"/omega"}, Jobs: []string{"omega-*"}})
	require.NoError(t, m.SetPolicy(t.Context(), policy))
	token, err := m.CreateToken(t.Context(), pki.TokenSpec{Principal: "ann"})
	require.NoError(t, err)
	operator, err := client.New(client.Config{Masters: c.Masters(), Token: token.Token})
	require.NoError(t, err)
	defer operator.Close()
	link, expires, err := operator.ConsoleLink(t.Context())
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), expires, 5*time.Minute)
	link = strings.TrimPrefix(link, admin.base)
	answer, _ := admin.do(http.MethodGet, link, "")
	cookie := answer.Cookies()[0]
	require.True(t, cookie.HttpOnly)
	require.Empty(t, cookie.Path)
	admin.page(strings.TrimPrefix(link, "/ui/"), http.StatusUnauthorized, "has been used")
	ann := admin.with("Cookie", cookie.Name+"="+cookie.Value)

	for _, page := range []string{"", "queue", "frameworks", "tasks", "slave?id=s-1", "services", "jobs", "batch"} {
		admin.page(page, http.StatusOK, "alpha", "omega")
		require.NotContains(t, ann.page(page, http.StatusOK, "alpha", "Signed in as <b>ann"), "omega", page)
	}
	ann.follow("log" + own + "&file=stdout")("hello from alpha")
	ann.page("service?id=/alpha/web", http.StatusOK, "Scale")
	for _, page := range []string{"task" + other, "log" + other + "&file=stdout", "download" + other + "&file=stdout"} {
		ann.page(page, http.StatusNotFound, "that you may see")
	}
	for _, page := range []string{"service?id=/omega/web", "service?id=/alpha/../omega/web", "job?name=omega-job", "batchjob?id=omega-call"} {
		ann.page(page, http.StatusForbidden, "not allowed")
	}
	for action, want := range map[string]int{"kill" + other: 404, "drain?id=s-1": 403, "reactivate?id=s-1": 403, "run?name=omega-job": 403,
		"scale?id=/omega/web&instances=0": 403, "restart?id=/omega/web": 403, "rollback?id=/omega/web&version=2026-01-01T00:00:00Z": 403,
		"scale?id=/alpha/web&instances=-1": 400, "scale?id=/alpha/web": 400, "rollback?id=/alpha/web&version=x": 400,
		"scale?id=/alpha/none&instances=1": 404, "run?name=alpha-job": 200,
		"cancel?id=omega-call": 403, "retry?id=omega-call": 403, "cancelall": 200, "kill" + own: 200} {
		status, text := ann.post("/ui/"+action, "")
		require.Equal(t, want, status, "%s: %s", action, text)
	}
	ann.page("task"+own, http.StatusOK, "Killed")
	ann.page("batchjob?id=alpha-call", http.StatusOK, "Cancelled", "Retry")
	admin.page("batchjob?id=omega-call", http.StatusOK, "Scheduled")
	require.NotContains(t, ann.page("batch?q=omega-call", http.StatusOK, "Nothing matches"), "omega-function")
	t.Run("EveryRoute", func(t *testing.T) { checkEveryRoute(t, c, calls, own) })

	status, _ := ann.post("/ui/signout", "")
	require.Equal(t, http.StatusOK, status)
	require.NotContains(t, ann.page("tasks", http.StatusUnauthorized, "meros ui"), "alpha")
}

func TestVolumesPreemptionsAndPods(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Setup: func(_ int, n *meros.Node) {
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{})))
	}})
	r := newReader(t, c, 0)
	testenv.Eventually(t, "the pod", func() bool {
		status, _ := r.post("/service/marathon/v2/pods", `{"id": "/team/pair", "containers": [
			{"name": "main", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": "exec sleep 3600"}}}]}`)
		return status/100 == 2
	})
	r.page("services", http.StatusOK, "pod of 1 container", "1 of 1 running", "id=%2Fteam%2Fpair")
	r.page("service?id=/team/pair", http.StatusOK, "Running", "team_pair.", "current version", "exec sleep 3600")

	l := runLauncher(t, c, "db", "data")
	task := func(id, resources string) offer.Task {
		return offer.Task{ID: offer.TaskID(id), Resources: resource.Must(resources), Command: &offer.Command{Value: "exec sleep 3600", Shell: true}}
	}
	require.NoError(t, l.Submit(launcher.Task{Task: task("low", "cpus:3;mem:32")},
		launcher.Task{Task: task("store", "cpus:0.1;mem:32"), Priority: 9, Volumes: []launcher.Volume{{Path: "tables", Size: resource.Units(64)}}}))
	r.page("slave?id=s-1", http.StatusOK, "64 MiB disk at tables, role data", "In use", "dynamic", ">low<")
	require.NoError(t, l.Submit(launcher.Task{Task: task("high", "cpus:3;mem:32"), Priority: 5, Preempt: true}))
	r.page("roles", http.StatusOK, "Task preempted", ">low<", "1 under this leader")
}
