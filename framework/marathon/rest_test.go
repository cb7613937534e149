package marathon_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	goleak.VerifyTestMain(m)
}

// A site is a real master, a real slave whose containers are simulated, a Marathon, and its address.
type site struct {
	t       *testing.T
	m       *marathon.Marathon
	url     string
	masters []string
	failed  chan error
	disk    *disk
}

// A disk has the state, until it fails.
type disk struct {
	*store.File
	failed atomic.Bool
}

var errDisk = errors.New("input/output error")

func (d *disk) Commit(changes []store.Change, done func(uint64, error)) {
	if d.failed.Load() {
		d.List("", func([]store.Entry, error) { done(0, errDisk) })
		return
	}
	d.File.Commit(changes, done)
}

func open(t *testing.T) *site { return openWith(t, "cpus:8;mem:4096;disk:1000;ports:[31000-31099]") }

func openWith(t *testing.T, resources string) *site { return openChecked(t, resources, nil) }

func openChecked(t *testing.T, resources string, checker *access.Checker) *site {
	t.Parallel()
	return openAlone(t, resources, checker)
}

// openAlone is for a test that measures the process, and so runs beside no other.
func openAlone(t *testing.T, resources string, checker *access.Checker, options ...func(*marathon.Config)) *site {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	cluster := clustertest.Start(t, clustertest.Config{Resources: resource.Must(resources), Configure: func(_ int, node *meros.Config) {
		node.Slave = slave.Config{Hostname: "127.0.0.1", Runner: &isolationtest.Runner{}, Resources: node.Slave.Resources}
	}})
	s := &site{t: t, masters: cluster.Masters(), failed: make(chan error, 1)}
	state, err := store.Open(filepath.Join(t.TempDir(), "state"))
	require.NoError(t, err)
	t.Cleanup(func() { cancel(); wg.Wait(); require.NoError(t, state.Close()) })
	s.disk = &disk{File: state}
	door := httptest.NewUnstartedServer(nil)
	s.url = "http://" + door.Listener.Addr().String()
	level := &slog.LevelVar{}
	level.Set(slog.LevelWarn)
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: level}))
	cfg := marathon.Config{Store: s.disk, Access: checker, Address: door.Listener.Addr().String(), Origins: []string{"https://ui.example", "*"}, Level: level, Logger: log, Framework: framework.Config{Name: "marathon", Masters: s.masters}}
	for _, option := range options {
		option(&cfg)
	}
	s.m, err = marathon.New(cfg)
	require.NoError(t, err)
	door.Config.Handler = s.m.Handler()
	door.Start()
	t.Cleanup(func() { cancel(); door.Close() })
	wg.Go(func() { s.failed <- s.m.Run(ctx) })
	s.until("/v2/info", `"elected":true`)
	return s
}

// call makes a request and returns status, headers and body.
func (s *site) call(method, path, body string, headers ...string) (int, http.Header, string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	require.NoError(s.t, err)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Do(r)
	require.NoError(s.t, err)
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	require.NoError(s.t, err)
	return answer.StatusCode, answer.Header, string(b)
}

// until polls a path until the answer contains want, or equals it if want starts with "=".
func (s *site) until(path, want string) (body string) {
	s.t.Helper()
	testenv.Eventually(s.t, path+" has "+want, func() bool {
		select {
		case err := <-s.failed:
			s.t.Fatalf("Marathon has stopped: %v", err)
		default:
		}
		_, _, body = s.call("GET", path, "")
		exact, is := strings.CutPrefix(want, "=")
		return is && strings.TrimSpace(body) == exact || !is && strings.Contains(body, want)
	})
	return body
}

func TestClientsOfMarathonFindWhatTheyKnow(t *testing.T) {
	s := open(t)
	events := s.listen("")
	for _, x := range []struct {
		request string // METHOD PATH BODY
		status  int
		want    string
	}{
		{`GET /ping`, 200, `pong`},
		{`GET /v2/apps/`, 200, `{"apps":[]}`},
		{`POST /v2/apps {"id":"/shop/web","cmd":"serve","cpus":0.1,"mem":32,"instances":2,"labels":{"tier":"front"}}`, 201, `"tasksStaged":0,`},
		{`POST /v2/apps?force=true {"id":"/shop/web","cmd":"serve"}`, 409, `An app with id [/shop/web] already exists.`},
		{`wait /v2/apps/shop/web "tasksRunning":2`, 0, ``},
		{`wait /v2/deployments =[]`, 0, ``},
		{`GET /v2/apps/shop/web/`, 200, `"servicePorts":[10000]`},
		{`GET /v2/apps//shop/web`, 200, `"ports":[10000]`},
		{`GET /v2/apps/shop/web/tasks`, 200, `"ipAddresses":[{"ipAddress":"127.0.0.1","protocol":"IPv4"}]`},
		{`POST /v2/apps {"id":"/checked","cmd":"serve","instances":0,"healthChecks":[{}],"uris":["http://a/b"]}`, 201, `"uris":["http://a/b"]`},
		{`PUT /v2/apps/checked?force=true {"uris":["http://a/b"],"fetch":[{"uri":"http://a/b"}]}`, 200, `"version":"20`},
		{`DELETE /v2/apps/checked`, 200, `"deploymentId":"`},
		{`GET /v2/apps/nobody`, 404, `{"message":"App '/nobody' does not exist"}`},
		{`GET /v2/apps?label=tier%20in%20(front,back),tier!=back&id=WEB`, 200, `"id":"/shop/web"`},
		{`GET /v2/apps?label=tier==back`, 200, `{"apps":[]}`},
		{`GET /v2/apps?label=tier=back`, 400, `The parameter label has`},
		{`GET /v2/apps?embed=apps.tasks`, 200, `"state":"TASK_RUNNING"`},
		{`GET /v2/apps?embed=apps.taskStats`, 200, `"totalSummary":{"stats":{"counts":{"staged":0,"running":2,"healthy":0,"unhealthy":0},"lifeTime":{"averageSeconds":`},
		{`GET /v2/apps/shop/web?embed=app.taskStats`, 200, `"withLatestConfig":`},
		{`GET /v2/apps/shop/*`, 200, `{"*":[{"id":"/shop/web"`},
		{`GET /v2/apps/shop/web/versions`, 200, `{"versions":["20`},
		{`GET /v2/apps/shop/web/versions/2015-01-01T00:00:00.000Z`, 404, `does not exist in version`},
		{`GET /v2/apps/shop/web/versions/yesterday`, 400, `is not a time`},
		{`GET /v2/groups`, 200, `"groups":[{"id":"/shop"`},
		{`GET /v2/groups/shop/apps`, 200, `[{"id":"/shop/web"`},
		{`GET /v2/groups/shop/versions`, 200, `["20`},
		{`GET /v2/groups/nobody`, 404, `Group '/nobody' does not exist`},
		{`GET /v2/tasks`, 200, `{"tasks":[{"id":"shop_web.`},
		{`GET /v2/tasks?status=staging`, 200, `{"tasks":[]}`},
		{`GET /v2/tasks?status=x`, 400, `must be running or staging`},
		{`POST /v2/tasks/delete {"ids":["x"]}`, 400, `Invalid task id 'x'`},
		{`POST /v2/tasks/delete?wipe=true {"ids":["x.1"]}`, 404, `Task 'x.1' does not exist`},
		{`DELETE /v2/apps/shop/web/tasks?scale=true&wipe=true`, 400, `at the same time`},
		{`DELETE /v2/apps/shop/web/tasks?host=nowhere`, 200, `{"tasks":[]}`},
		{`PUT /v2/apps/shop/web {"instances":-1}`, 422, `"path":"/instances"`},
		{`PUT /v2/apps/shop/web?strict=true {"instanses":1}`, 400, `did you mean instances?`},
		{`PUT /v2/apps/shop/web {"version":"2015-01-01T00:00:00.000Z"}`, 422, `"path":"/version"`},
		{`PUT /v2/apps/shop/web?force=maybe {"instances":1}`, 400, `must be true or false`},
		{`PATCH /v2/apps/shop/api {"instances":1}`, 404, `does not exist`},
		{`PUT /v2/apps [{"id":"/shop/api","cmd":"serve","cpus":0.1},{"id":"/shop/web","instances":-1}]`, 422, `"path":"/1/instances"`},
		{`GET /v2/apps/shop/api`, 404, `does not exist`}, // nothing half-applied
		{`POST /v2/apps {"id":"/huge","cmd":"serve","cpus":100}`, 201, `"deployments":[{"id":"`},
		{`wait /v2/queue needs 100 cpus`, 0, ``},
		{`GET /v2/queue`, 200, `"reason":"InsufficientCpus"`},
		{`GET /v2/queue?embed=lastUnusedOffers`, 200, `"agentId":"s-1","hostname":"127.0.0.1","resources":[{"name":"cpus","scalar":7.8,"role":"*"}`},
		{`GET /v2/apps/huge`, 200, `"tasksStaged":0,`}, // it has no place
		{`PUT /v2/apps/huge {"cpus":99}`, 409, `"deployments":[{"id":"`},
		{`DELETE /v2/queue/huge/delay`, 204, ``},
		{`DELETE /v2/queue/shop/web/delay`, 404, `Application /shop/web not found in tasks queue.`},
		{`DELETE /v2/deployments/nothing`, 404, `DeploymentPlan nothing does not exist`},
		{`DELETE /v2/apps/huge`, 200, `"deploymentId":"`},
		{`POST /v2/apps/shop/web/restart`, 200, `"deploymentId":"`},
		{`GET /v2/apps/shop/web/restart`, 405, `allowed: POST`},
		{`wait /v2/deployments =[]`, 0, ``},
		{`PUT /v2/groups/shop?dryRun=true {"apps":[]}`, 200, `{"steps":[{"actions":[{"action":"StopApplication","app":"/shop/web"}]}]}`},
		{`POST /v2/groups {"id":"/shop"}`, 409, `already created`},
		{`GET /v2/groups/shop?embed=group.apps&embed=group.apps.taskStats`, 200, `"totalSummary":`},
		{`PATCH /v2/groups/shop {"apps":[]}`, 422, `must have enforceRole and nothing else`},
		{`PATCH /v2/groups/shop/inner {"enforceRole":true}`, 400, `a top-level group`},
		{`PUT /v2/groups/shop {"scaleBy":1.5}`, 200, `"version":"20`},
		{`wait /v2/apps/shop/web "tasksRunning":3`, 0, ``},
		{`HEAD /v2/pods`, 200, ``},
		{`HEAD /v2/apps/nobody`, 404, ``},
		{`POST /v2/pods {"id":"/pod","containers":[{"name":"a","exec":{"command":{"shell":"serve"}}}]}`, 201, `"containers":[{"name":"a"`},
		{`wait /v2/pods/pod::status "status":"STABLE"`, 0, ``},
		{`GET /v2/pods/::status`, 200, `"agentHostname":"127.0.0.1"`},
		{`GET /v2/pods/pod::versions`, 200, `["20`},
		{`PUT /v2/pods/pod {"id":"/other","containers":[]}`, 400, `"path":"/id"`},
		{`wait /v2/deployments =[]`, 0, ``},
		{`DELETE /v2/pods/pod`, 202, ``},
		{`GET /v2/pods/nobody`, 404, `does not exist`},
		{`GET /v2/leader`, 200, `{"leader":"127.0.0.1:`},
		{`HEAD /v2/leader`, 200, ``},
		{`DELETE /v2/leader?backup=file:///x`, 400, `backup must be absent`},
		{`GET /v2/info`, 200, `"elected":true`}, // still
		{`GET /v2/info`, 200, `"https_port":null`},
		{`GET /v2/info`, 200, `"mesos_leader_ui_url":"http://` + s.masters[0] + `/"`},
		{`GET /config`, 200, `"framework_name":"marathon"`},
		{`GET /logging`, 200, `{"ROOT":"WARN"}`},
		{`POST /logging {"level":"loud"}`, 400, `must be debug, info, warn or error`},
		{`POST /logging {"level":"error"}`, 200, `{"ROOT":"ERROR"}`},
		{`PUT /logging {"level":"error"}`, 405, `not a method`},
		{`POST /v2/plugins`, 405, `allowed: GET`},
		{`GET /v2/plugins`, 200, `{"plugins":[]}`},
		{`GET /v2/nothing`, 404, `There is nothing at`},
		{`GET /v2/apps/../../etc`, 404, ``},
		{`GET /v2/events`, 405, `text/event-stream`},
		{`GET /metrics`, 200, `"marathon.apps.active.gauge":{"value":`},
		{`GET /metrics/prometheus`, 200, `marathon_instances_running `},
		{`GET /metrics/prometheus`, 200, `# HELP marathon_instances_running Instances`},
		{`POST /v2/eventSubscriptions?callbackUrl=file:///etc/passwd`, 422, `must be http`},
		{`DELETE /v2/eventSubscriptions?callbackUrl=http://nobody`, 404, `No events are posted`},
		{`DELETE /v2/groups/shop?force=true`, 200, `"deploymentId":"`},
		{`wait /v2/apps {"apps":[]}`, 0, ``},
	} {
		method, rest, _ := strings.Cut(x.request, " ")
		path, body, _ := strings.Cut(rest, " ")
		if method == "wait" {
			s.until(path, body)
			continue
		}
		status, headers, got := s.call(method, path, body)
		require.Equal(t, x.status, status, "%s: %s", x.request, got)
		require.Contains(t, got, x.want, x.request)
		if strings.Contains(x.want, "deploymentId") {
			require.Contains(t, got, headers.Get("Marathon-Deployment-Id"))
		}
		if got != "" && path != "/ping" && path != "/metrics/prometheus" && method != "HEAD" && !strings.Contains(path, "..") {
			require.True(t, json.Valid([]byte(got)), x.request)
			require.Equal(t, "application/json", headers.Get("Content-Type"))
		}
	}
	status, _, _ := s.call("POST", "/v2/apps", `{"id":"x","cmd":"evil"}`, "Origin", "http://evil.example")
	require.Equal(t, 403, status)
	for origin, want := range map[string][2]string{"https://ui.example": {"https://ui.example", "GET, HEAD, POST, PUT, PATCH, DELETE"}, "http://evil.example": {"*", "GET, HEAD"}} {
		status, headers, _ := s.call("OPTIONS", "/v2/apps", "", "Origin", origin, "Access-Control-Request-Method", "POST")
		require.Equal(t, 204, status)
		require.Equal(t, want, [2]string{headers.Get("Access-Control-Allow-Origin"), headers.Get("Access-Control-Allow-Methods")})
	}
	status, headers, _ := s.call("DELETE", "/v2/apps/nobody", "", "Origin", "https://ui.example")
	require.Equal(t, []any{404, "https://ui.example"}, []any{status, headers.Get("Access-Control-Allow-Origin")})
	for _, kind := range []string{"event_stream_attached", "api_post_event", "deployment_info", "status_update_event", "instance_changed_event", "deployment_success",
		"pod_created_event", "app_terminated_event", "add_health_check_event",
		"remove_health_check_event", "group_change_failed", "deployment_step_failure"} {
		events.await(kind)
	}
	require.Equal(t, "/shop", events.groups[0])
	s.until("/", "=") // deleted apps are not listed
	s.url = "http://" + s.masters[0]
	s.until("/frameworks", `"hostname":"127.0.0.1"`)
}

func TestClientsGoBackToTheVersionsThatTheyAreTold(t *testing.T) {
	testenv.Integration(t) // slow
	s := open(t)
	ask := func(method, path, body string) (answer struct{ Version, Cmd string }) {
		t.Helper()
		status, _, text := s.call(method, path, body)
		require.Less(t, status, 300, "%s %s: %s", method, path, text)
		require.NoError(t, json.Unmarshal([]byte(text), &answer), text)
		return answer
	}
	first := ask("PUT", "/v2/groups/shop", `{"dependencies":["/data"],"apps":[{"id":"web","cmd":"one","cpus":0.1},{"id":"api","cmd":"one","cpus":0.1}]}`)
	s.until("/v2/deployments", "=[]")
	second := ask("PATCH", "/v2/apps", `[{"id":"/shop/web","cmd":"two"},{"id":"/shop/api","cmd":"two"}]`)
	status, _, body := s.call("PATCH", "/v2/apps", `[{"id":"/shop/web","cmd":"three"},{"id":"/shop/nobody","cmd":"three"}]`)
	require.Equal(t, 404, status, body)
	s.until("/v2/apps/shop/api", `"cmd":"two"`)
	s.until("/v2/apps/shop/web", `"cmd":"two"`)
	s.until("/v2/deployments", "=[]")

	ask("PUT", "/v2/apps/shop/web", fmt.Sprintf(`{"version":%q}`, first.Version))
	s.until("/v2/apps/shop/web", `"cmd":"one"`)
	require.Equal(t, "two", ask("GET", "/v2/apps/shop/web/versions/"+second.Version, "").Cmd)
	s.until("/v2/deployments", "=[]")

	ask("PUT", "/v2/groups/shop", `{"dependencies":[]}`)
	ask("PUT", "/v2/groups/shop", fmt.Sprintf(`{"version":%q}`, first.Version))
	s.until("/v2/groups/shop", `"dependencies":["/data"]`)
	s.until("/v2/apps/shop/api", `"cmd":"one"`)
	_, _, body = s.call("GET", "/v2/groups/shop/versions/"+second.Version, "")
	require.Equal(t, 2, strings.Count(body, `"cmd":"two"`), body)
	s.until("/v2/groups/shop/versions", first.Version)
	s.until("/v2/deployments", "=[]")
	for _, path := range []string{"/v2/groups/nobody/versions/" + first.Version, "/v2/groups/shop/versions/2099-01-01T00:00:00.000Z"} {
		status, _, body = s.call("GET", path, "")
		require.Equal(t, 404, status, body)
	}
}

// A stream is events that somebody hears.
type stream struct {
	t      *testing.T
	lines  *bufio.Scanner
	seen   map[string]bool
	groups []string // that have changed
}

func (s *site) listen(query string) *stream {
	ctx, cancel := context.WithCancel(s.t.Context())
	r, err := http.NewRequestWithContext(ctx, "GET", s.url+"/v2/events"+query, nil)
	require.NoError(s.t, err)
	r.Header.Set("Accept", "text/event-stream")
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(r)
	require.NoError(s.t, err)
	require.Equal(s.t, 200, answer.StatusCode)
	s.t.Cleanup(func() { cancel(); answer.Body.Close() })
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, 1<<20)
	return &stream{t: s.t, lines: lines, seen: map[string]bool{}}
}

// await reads until an event of a kind has come.
func (s *stream) await(kind string) {
	for !s.seen[kind] {
		require.True(s.t, s.lines.Scan(), "%s: %v", kind, s.lines.Err())
		if got, is := strings.CutPrefix(s.lines.Text(), "event: "); is {
			s.seen[got] = true
			require.True(s.t, s.lines.Scan())
			var data map[string]any
			require.NoError(s.t, json.Unmarshal([]byte(strings.TrimPrefix(s.lines.Text(), "data: ")), &data))
			require.Equal(s.t, got, data["eventType"])
			require.NotEmpty(s.t, data["timestamp"])
			if group, is := data["groupId"].(string); is {
				s.groups = append(s.groups, group)
			}
			if plan, is := data["plan"].(map[string]any); is { // clients read these of every plan
				require.Contains(s.t, plan["original"], "apps")
				require.Contains(s.t, plan["target"], "groups")
			}
		}
	}
}

func TestEventsArePostedToThoseWhoAskForIt(t *testing.T) {
	s := open(t)
	got := make(chan string, 1000)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var b bytes.Buffer
		_, _ = b.ReadFrom(r.Body)
		got <- b.String()
	}))
	t.Cleanup(server.Close)
	status, _, body := s.call("POST", "/v2/eventSubscriptions?callbackUrl="+server.URL+"/hook", "")
	require.Equal(t, 200, status, body)
	_, _, body = s.call("GET", "/v2/eventSubscriptions", "")
	require.JSONEq(t, fmt.Sprintf(`{"callbackUrls":["%s/hook"]}`, server.URL), body)
	s.call("POST", "/v2/apps", `{"id":"a","cmd":"serve","cpus":0.1}`)
	for !strings.Contains(<-got, `"eventType":"api_post_event"`) {
	}
	status, _, body = s.call("DELETE", "/v2/eventSubscriptions?callbackUrl="+server.URL+"/hook", "")
	require.Equal(t, 200, status, body)
	require.Contains(t, body, `"eventType":"unsubscribe_event"`)
	s.until("/v2/eventSubscriptions", `={"callbackUrls":[]}`)
}

// Two programs with their state in the cluster: one leads, the other hands requests on to it, and takes over when it has ended or steps down.
func TestProgramsStandByForEachOther(t *testing.T) {
	testenv.Integration(t) // an abdication takes 5 s
	s := open(t)
	var doors []string
	var stops []func()
	for range 2 {
		door := httptest.NewUnstartedServer(nil)
		address := door.Listener.Addr().String()
		m, err := marathon.New(marathon.Config{Store: store.InCluster(), Address: address, Framework: framework.Config{Name: "two", Masters: s.masters, StandBy: true}})
		require.NoError(t, err)
		door.Config.Handler = m.Handler()
		door.Start()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- m.Run(ctx) }()
		stop := sync.OnceFunc(func() { cancel(); door.Close(); require.NoError(t, <-ended) })
		t.Cleanup(stop)
		doors, stops = append(doors, "http://"+address), append(stops, stop)
		if len(doors) == 1 {
			s.url = doors[0]
			s.until("/v2/info", `"elected":true`)
		}
	}
	s.url = doors[1]
	s.until("/v2/leader", doors[0][len("http://"):])
	status, headers, body := s.call("POST", "/v2/apps", `{"id":"a","cmd":"serve","cpus":0.1}`)
	require.Equal(t, 201, status, body)
	require.Equal(t, doors[0], headers.Get("X-Marathon-Leader"))
	status, _, _ = s.call("GET", "/v2/apps", "", "X-Marathon-Via", "1.1 somebody")
	require.Equal(t, 503, status, "it is not handed on in a circle")
	s.until("/v2/deployments", "=[]")
	before := taskIDs(s)
	require.Len(t, before, 1)

	status, _, _ = s.call("DELETE", "/v2/leader", "")
	require.Equal(t, 200, status)
	s.until("/v2/info", `"elected":true`)
	s.until("/v2/apps/a", `"tasksRunning":1`)
	require.Equal(t, before, taskIDs(s))

	s.url = doors[0]
	s.until("/v2/leader", doors[1][len("http://"):])
	stops[1]()
	s.until("/v2/info", `"elected":true`)
	s.until("/v2/apps/a", `"tasksRunning":1`)
	require.Equal(t, before, taskIDs(s))
}

func taskIDs(s *site) (ids []string) {
	_, _, body := s.call("GET", "/v2/tasks", "")
	var all struct{ Tasks []struct{ ID string } }
	require.NoError(s.t, json.Unmarshal([]byte(body), &all))
	for _, t := range all.Tasks {
		ids = append(ids, t.ID)
	}
	return ids
}

// A store that has failed takes nothing until it is opened anew: whoever starts the program again does that.
func TestAnErrorOfTheDiskEndsRun(t *testing.T) {
	s := open(t)
	s.disk.failed.Store(true)
	status, _, body := s.call("POST", "/v2/apps", `{"id":"/web","cmd":"serve"}`)
	require.Equal(t, 503, status, body)
	select {
	case err := <-s.failed:
		require.ErrorIs(t, err, errDisk)
	case <-time.After(testenv.Timeout):
		t.Fatal("it goes on without its state")
	}
}
