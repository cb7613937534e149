package chronos_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

// A site is a cluster of real processes with a Chronos and its interface.
type site struct {
	t   *testing.T
	c   *chronos.Chronos
	url string

	master string
	stop   func() // ends the Chronos alone
}

func startSite(t *testing.T, cfg chronos.Config) *site {
	return startSiteWith(t, cfg, "cpus:4;mem:4096;disk:4096")
}

// startIdleSite has a slave on which no job fits, so that a job which is accepted by mistake
// fetches nothing.
func startIdleSite(t *testing.T, cfg chronos.Config) *site {
	return startSiteWith(t, cfg, "cpus:1;mem:1;disk:1")
}

func startSiteWith(t *testing.T, cfg chronos.Config, resources string) *site {
	return startSiteOn(t, cfg, clustertest.Config{Resources: resource.Must(resources), Configure: func(_ int, node *meros.Config) {
		node.Slave.Fetch.Allow = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	}})
}

func startSiteOn(t *testing.T, cfg chronos.Config, nodes clustertest.Config) *site {
	t.Parallel()
	cluster := clustertest.Start(t, nodes)
	if cfg.Store == nil {
		cfg.Store = store.Memory()
	}
	cfg.Framework.Masters = cluster.Masters()
	server := httptest.NewUnstartedServer(nil)
	cfg.Address = server.Listener.Addr().String()
	c, err := chronos.New(cfg)
	require.NoError(t, err)
	server.Config.Handler = c.Handler()
	server.Start()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := c.Run(ctx); err != nil {
			t.Errorf("Chronos has ended: %v", err)
		}
	})
	x := &site{t: t, c: c, url: server.URL, master: cluster.Masters()[0], stop: func() { cancel(); running.Wait() }}
	t.Cleanup(func() {
		server.Close()
		http.DefaultClient.CloseIdleConnections()
		x.stop()
	})
	x.until(c.Leading)
	return x
}

func (x *site) until(cond func() bool) {
	x.t.Helper()
	testenv.Eventually(x.t, "a condition of Chronos", cond)
}

func (x *site) call(method, path, body string) (int, string) {
	r, err := http.NewRequestWithContext(x.t.Context(), method, x.url+path, strings.NewReader(body))
	require.NoError(x.t, err)
	r.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(r)
	require.NoError(x.t, err)
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	require.NoError(x.t, err)
	return answer.StatusCode, strings.TrimSpace(string(b))
}

func (x *site) ok(method, path, body string) string {
	x.t.Helper()
	status, text := x.call(method, path, body)
	require.Less(x.t, status, 300, "%s %s: %s", method, path, text)
	return text
}

func (x *site) job(name string) chronos.Job {
	j, known := x.c.Job(name)
	require.True(x.t, known)
	return j
}

func TestTheInterfaceRunsRealJobs(t *testing.T) {
	x := startSite(t, chronos.Config{})
	dir, err := os.MkdirTemp("", "chronos-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o777)) // tasks have a user of their own
	file := filepath.Join(dir, "out")
	x.ok("POST", "/scheduler/iso8601", fmt.Sprintf(`{"name": "once", "schedule": "R1//PT2M", "cpus": "0.01", "mem": "32", "disk": 1, "retries": "0", "async": "false",
		"command": "echo $CHRONOS_JOB_NAME $CHRONOS_JOB_RUN_ATTEMPT $GREETING ${RUN_TOKEN:+token} > %s",
		"environmentVariables": [{"name": "GREETING", "value": "hello"}, {"name": "RUN_TOKEN", "value": ""}]}`, file))
	x.ok("POST", "/v1/scheduler/dependency", `{"name": "next", "parents": ["once"], "command": "exit 3", "retries": 0}`)
	x.until(func() bool { return x.job("once").SuccessCount == 1 })
	said, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "once 0 hello token\n", string(said))

	require.Equal(t, "marked job once as successful: true", x.ok("PUT", "/scheduler/job/success/once", ""))
	x.until(func() bool { return x.job("next").ErrorCount >= 1 })
	var stat struct {
		Histogram chronos.Histogram `json:"histogram"`
		Rows      []struct {
			Status string `json:"status"`
			Exit   *int   `json:"exitCode"`
			TaskID string `json:"taskId"`
		} `json:"taskStatHistory"`
	}
	x.until(func() bool { // its row is written a moment after its end was heard of
		require.NoError(t, json.Unmarshal([]byte(x.ok("GET", "/v1/scheduler/job/stat/next", "")), &stat))
		return len(stat.Rows) > 0
	})
	require.Equal(t, "Fail", stat.Rows[0].Status)
	require.Equal(t, 3, *stat.Rows[0].Exit)
	require.Regexp(t, `^ct:\d+:0:next$`, stat.Rows[0].TaskID)
	require.Contains(t, x.ok("GET", "/v1/scheduler/stats/mean", ""), `"jobNameLabel":"once"`)

	// Run now with other arguments, without a shell.
	x.ok("POST", "/scheduler/iso8601", `{"name": "touch", "schedule": "0 0 1 1 *", "shell": false, "command": "touch", "arguments": ["/nowhere/at/all"]}`)
	x.ok("PUT", "/scheduler/job/touch?arguments="+filepath.Join(dir, "touched"), "")
	x.until(func() bool { return x.job("touch").SuccessCount == 1 })
	require.FileExists(t, filepath.Join(dir, "touched"))

	// A command that is the address of a program.
	programs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "#!/bin/sh\necho fetched > %s\n", file)
	}))
	t.Cleanup(programs.Close)
	x.ok("POST", "/scheduler/iso8601", fmt.Sprintf(`{"name": "fetched", "schedule": "R1//PT1M", "retries": 0, "command": "%s/program.sh?version=1"}`, programs.URL))
	x.until(func() bool { j := x.job("fetched"); return j.SuccessCount+j.ErrorCount == 1 })
	said, err = os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "fetched\n", string(said), x.ok("GET", "/scheduler/job/stat/fetched", ""))
	x.ok("DELETE", "/scheduler/job/fetched", "")

	// An asynchronous job ends when it says so.
	x.ok("POST", "/scheduler/iso8601", fmt.Sprintf(`{"name": "async", "async": true, "dataProcessingJobType": true, "schedule": "R1//PT1M", "command": "echo $MESOS_TASK_ID > %s"}`, file))
	status, counted := 0, 0
	x.until(func() bool {
		id, err := os.ReadFile(file)
		require.NoError(t, err)
		if strings.HasPrefix(string(id), "ct:") {
			task := strings.TrimSpace(string(id))
			if counted == 0 {
				counted, _ = x.call("POST", "/v1/scheduler/job/async/task/"+task+"/progress", `{"numAdditionalElementsProcessed": 5}`)
			}
			status, _ = x.call("PUT", "/scheduler/task/"+task, `{"statusCode": 0}`)
		}
		return status == 204
	})
	require.Equal(t, 204, counted)
	x.until(func() bool { return x.job("async").SuccessCount == 1 }) // its command may not have ended before
	require.Contains(t, x.ok("GET", "/scheduler/job/stat/async", ""), `"numElementsProcessed":5`)

	// A kill ends what runs.
	x.ok("POST", "/scheduler/iso8601", `{"name": "long", "schedule": "R1//PT1M", "command": "sleep 1000"}`)
	x.until(func() bool { return strings.Contains(x.ok("GET", "/v1/scheduler/jobs/summary", ""), `"1 running"`) })
	x.ok("DELETE", "/v1/scheduler/task/kill/long", "")
	x.until(func() bool { return strings.Contains(x.ok("GET", "/scheduler/job/stat/long", ""), "Killed") })

	var found []chronos.Job
	require.NoError(t, json.Unmarshal([]byte(x.ok("GET", "/v1/scheduler/jobs/search?name=ON&limit=2", "")), &found))
	require.Equal(t, []string{"long", "once"}, []string{found[0].Name, found[1].Name})
	require.Equal(t, fmt.Sprintf(`{"leader":%q}`, strings.TrimPrefix(x.url, "http://")), x.ok("GET", "/leader", ""))
	require.Equal(t, "pong", x.ok("GET", "/ping", ""))
	require.Contains(t, x.ok("GET", "/scheduler/graph/csv", ""), "link,once,next")
	require.Contains(t, x.ok("GET", "/metrics", ""), `"chronos.jobs.known.gauge":{"value":5}`)
	require.Contains(t, x.ok("GET", "/metrics/prometheus", ""), "\nchronos_runs_succeeded ")
	require.NotRegexp(t, `(?m)^# HELP \S+ *$`, x.ok("GET", "/metrics/prometheus", ""))
	require.Contains(t, x.ok("GET", "/metrics/prometheus", ""), "# HELP chronos_jobs_known Jobs")
	require.Contains(t, x.ok("GET", "/scheduler/info", ""), `"elected":true`)
	require.Contains(t, x.ok("GET", "/", ""), "touch ")
	require.Equal(t, `{"ROOT":"OFF"}`, x.ok("GET", "/logging", ""))
	require.Contains(t, x.ok("GET", "/scheduler/graph/dot", ""), `"once" -> "next"`)

	// What GET shows can be sent back.
	before := x.ok("GET", "/v1/scheduler/job/touch", "")
	x.ok("PUT", "/scheduler/iso8601", before)
	require.JSONEq(t, before, x.ok("GET", "/v1/scheduler/job/touch", ""))

	// Also when that happens between two attempts of a run.
	x.ok("POST", "/scheduler/iso8601", `{"name": "again", "command": "false", "schedule": "R//PT1H"}`)
	x.until(func() bool { return strings.Contains(x.ok("GET", "/scheduler/job/stat/again", ""), `"Fail"`) })
	x.ok("POST", "/scheduler/iso8601", x.ok("GET", "/scheduler/job/again", ""))
	require.Zero(t, x.job("again").ErrorCount, "it is tried again still")
	x.ok("DELETE", "/scheduler/job/again", "")

	x.ok("POST", "/scheduler/iso8601", `{"name": "boxed", "command": "true", "disabled": true,
		"container": {"type": "docker", "image": "debian", "volumes": [{"containerPath": "/data/", "hostPath": "/data/", "mode": "ro"}]}}`)

	x.ok("DELETE", "/scheduler/job/next", "")
	x.ok("DELETE", "/scheduler/job/once", "")
	code, _ := x.call("GET", "/v1/scheduler/job/once", "")
	require.Equal(t, 404, code)
}

func TestBadInputIsRefusedByTheNameOfTheFieldAndNothingIsHalfApplied(t *testing.T) {
	x := startIdleSite(t, chronos.Config{MaxJobs: 4})
	x.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "true", "schedule": "R/2100-01-01T00:00:00Z/P1D"}`)
	x.ok("POST", "/scheduler/dependency", `{"name": "b", "command": "true", "parents": ["a"]}`)
	x.ok("POST", "/scheduler/dependency", `{"name": "c", "command": "true", "parents": ["b"]}`)
	before := x.ok("GET", "/scheduler/jobs", "")
	job := func(fields string) string { return `{"name": "x", "command": "true", ` + fields + `}` }
	for _, bad := range []struct {
		kind, body string
		status     int
		field, why string
	}{
		{"iso8601", `{`, 400, "", "JSON object"},
		{"iso8601", `[]`, 400, "", "must be an object"},
		{"iso8601?strict=true", job(`"colour": "red"`), 400, "colour", "is not a field"},
		{"iso8601", job(`"retries": "two"`), 400, "retries", "must be a whole number"},
		{"iso8601", job(`"retries": 1.5`), 400, "retries", "must be a whole number"},
		{"iso8601", job(`"retries": "1.5"`), 400, "retries", "must be a whole number"},
		{"iso8601", job(`"disabled": "yes"`), 400, "disabled", "must be true or false"},
		{"iso8601", job(`"cpus": "many"`), 400, "cpus", "must be a number"},
		{"iso8601", job(`"uris": "http://x/y"`), 400, "uris", "must be a list"},
		{"iso8601?strict=true", job(`"fetch": [{"url": "http://x/y"}]`), 400, "fetch[0].url", "is not a field"},
		{"iso8601?strict=maybe", job(`"retries": 1`), 400, "strict", "true or false"},
		{"iso8601", job(`"command": "false"`), 400, "command", "appears twice"},
		{"iso8601", job(`"Command": "false"`), 400, "command", "appears twice"},
		{"iso8601", job("\"owner\": \"\xff\""), 400, "owner", "must be UTF-8"},
		{"iso8601", `{"name": "x", "command": "a\u0000b"}`, 422, "command", "zero byte"},
		{"iso8601", job(`"arguments": ["\u0000"]`), 422, "arguments[0]", "zero byte"},
		{"iso8601", job(`"cpus": 0.0001`), 422, "cpus", "must be from 0.001"},
		{"iso8601", job(`"schedule": "@daily", "scheduleTimeZone": "GMT+19"`), 422, "scheduleTimeZone", "time zone"},
		{"iso8601", job(`"container": {"image": "x", "parameters": [{"key": "cap-add", "value": "ALL"}]}`), 422, "container.parameters[0]", `"cap-add": is not supported`},
		{"iso8601", job(`"retries": -1`), 422, "retries", "must be from 0"},
		{"iso8601", job(`"cpus": -1`), 422, "cpus", "must be from 0.001"},
		{"iso8601", job(`"mem": 1e300`), 422, "mem", "must be from 0.001"},
		{"iso8601", job(`"schedule": "R/2026-01-01T00:00:00Z/PT0S"`), 422, "schedule", "at least a second"},
		{"iso8601", job(`"schedule": "R3//PT0.01S"`), 422, "schedule", "at least a second"},
		{"iso8601", job(`"schedule": "R-1//PT1H"`), 422, "schedule", "repeats"},
		{"iso8601", job(`"schedule": "R99999999999//PT1H"`), 422, "schedule", "repeats"},
		{"iso8601", job(`"schedule": "R/2026-02-30T00:00:00Z/P1D"`), 422, "schedule", "a time that exists"},
		{"iso8601", job(`"schedule": "R/1969-01-01T00:00:00Z/P1D"`), 422, "schedule", "from 1970"},
		{"iso8601", job(`"schedule": "R//-PT1H"`), 422, "schedule", "must not be negative"},
		{"iso8601", job(`"schedule": "R//P"`), 422, "schedule", "at least a second"},
		{"iso8601", job(`"schedule": "R1//PT"`), 422, "schedule", "ISO-8601 period"},
		{"iso8601", job(`"schedule": "R//P1.5M"`), 422, "schedule", "whole years"},
		{"iso8601", job(`"schedule": "R//P9999999Y"`), 422, "schedule", "hundred years"},
		{"iso8601", job(`"schedule": "0 0 30 2 *"`), 422, "schedule", "crontab"},
		{"iso8601", job(`"schedule": "61 * * * *"`), 422, "schedule", "crontab"},
		{"iso8601", job(`"schedule": "every now and then"`), 422, "schedule", "crontab"},
		{"iso8601", job(`"schedule": "TZ=Mars/Phobos * * * * *"`), 422, "schedule", "crontab"},
		{"iso8601", job(`"schedule": "@daily", "scheduleTimeZone": "Mars/Phobos"`), 422, "scheduleTimeZone", "time zone"},
		{"iso8601", job(`"schedule": "@daily", "scheduleTimeZone": "../../etc/passwd"`), 422, "scheduleTimeZone", "time zone"},
		{"iso8601", job(`"epsilon": "soon"`), 422, "epsilon", "ISO-8601 period"},
		{"iso8601", job(`"lease": "PT0.1S"`), 422, "lease", "must be from 1s"},
		{"iso8601", job(`"catchup": "some"`), 422, "catchup", "none, last or all"},
		{"iso8601", job(`"parents": ["a"]`), 422, "parents", "go to /dependency"},
		{"iso8601", `{"name": "../x", "command": "true"}`, 422, "name", "letters"},
		{"iso8601", `{"name": "x/y", "command": "true"}`, 422, "name", "letters"},
		{"iso8601", `{"name": "", "command": "true"}`, 422, "name", "letters"},
		{"iso8601", `{"name": "` + strings.Repeat("x", 201) + `", "command": "true"}`, 422, "name", "1 to 200"},
		{"iso8601", `{"name": "x"}`, 422, "command", "must not be empty"},
		{"iso8601", job(`"uris": ["http://x/y"], "fetch": [{"uri": "http://x/z"}]`), 422, "uris", "must be empty"},
		{"iso8601", job(`"uris": ["gopher://x/y"]`), 422, "fetch", "scheme"},
		{"iso8601", job(`"fetch": [{"uri": "gopher://x/y"}]`), 422, "fetch", `fetch uris[0].value "gopher://x/y": this scheme`},
		{"iso8601", `{"name": "x", "command": "ftp://x/y"}`, 422, "command", "http:// or https://"},
		{"iso8601", `{"name": "x", "command": "http://x/y with words"}`, 422, "command", "contains a space"},
		{"iso8601", job(`"constraints": [["rack", "NEAR", "r1"]]`), 422, "constraints[0][1]", "EQUALS"},
		{"iso8601", job(`"constraints": [["rack", "LIKE", "("]]`), 422, "constraints[0]", "regular expression"},
		{"iso8601", job(`"environmentVariables": [{"name": "A=B", "value": ""}]`), 422, "environmentVariables[0].name", "without '='"},
		{"iso8601", job(`"container": {"type": "LXC", "image": "x"}`), 422, "container.type", "DOCKER or MESOS"},
		{"iso8601", job(`"container": {"type": "DOCKER", "image": "x", "network": "USER"}`), 422, "container.network", "HOST, BRIDGE or NONE"},
		{"iso8601", job(`"container": {"image": "x", "network": "BRIDGE", "networkInfos": [{"name": "x"}]}`), 422, "container.networkName", "not supported"},
		{"iso8601", job(`"executor": "/bin/thing"`), 422, "executor", "not supported"},
		{"iso8601", job(`"maxCompletionTime": -1`), 422, "maxCompletionTime", "must be from 0"},
		{"iso8601", job(`"description": "` + strings.Repeat("x", 70000) + `"`), 413, "", "at most"},
		{"iso8601", job(`"fetch": [` + strings.Repeat("{},", 20000) + `{}]`), 400, "", "too many entries"},
		{"dependency", job(`"retries": 1`), 422, "parents", "at least one"},
		{"dependency", job(`"parents": ["a"], "schedule": "@daily"`), 422, "parents", "must be empty"},
		{"dependency", job(`"parents": ["a", "nobody"]`), 422, "parents[1]", "a job that exists"},
		{"dependency", job(`"parents": ["x"]`), 422, "parents[0]", "a job that exists"},
		{"dependency", `{"name": "b", "command": "true", "parents": ["b"]}`, 409, "parents[0]", "cycle"},
		{"dependency", `{"name": "a", "command": "true", "parents": ["c"]}`, 409, "parents[0]", "cycle"},
	} {
		status, text := x.call("POST", "/v1/scheduler/"+bad.kind, bad.body)
		var said map[string]string
		require.NoError(t, json.Unmarshal([]byte(text), &said), bad.body)
		require.Equal(t, bad.status, status, "%.200s: %s", bad.body, text)
		require.Equal(t, bad.field, said["field"], "%.200s: %s", bad.body, text)
		require.Contains(t, said["message"], bad.why, "%.200s", bad.body)
	}
	for _, bad := range []struct {
		method, path, body string
		status             int
		why                string
	}{
		{"PUT", "/scheduler/iso8601", `{"name": "nobody", "command": "true"}`, 404, "no such job"},
		{"DELETE", "/scheduler/job/a", "", 409, `name "a": 1 jobs depend on it (b)`},
		{"DELETE", "/scheduler/job/nobody", "", 404, "no such job"},
		{"PUT", "/scheduler/job/nobody", "", 404, "no such job"},
		{"GET", "/scheduler/job/stat/nobody", "", 404, "no such job"},
		{"GET", "/scheduler/jobs/search?limit=-1", "", 400, "limit"},
		{"GET", "/scheduler/stats/best", "", 404, "median"},
		{"PUT", "/scheduler/task/ct:1:0:a", `{"statusCode": "good"}`, 400, "statusCode"},
		{"PUT", "/scheduler/task/ct:1:0:a", `{"statusCode": 0}`, 404, "no such task"},
		{"PATCH", "/scheduler/jobs", "", 405, "Method Not Allowed"},
		{"DELETE", "/scheduler/task/all", "", 422, "no queue to purge"},
		{"POST", "/scheduler/job/a/task/ct:1:0:a/progress", `{"numAdditionalElementsProcessed": 1}`, 409, "dataProcessingJobType"},
		{"POST", "/logging", `{"level": "debug"}`, 400, "cannot be changed"},
	} {
		status, text := x.call(bad.method, bad.path, bad.body)
		require.Equal(t, bad.status, status, "%s %s: %s", bad.method, bad.path, text)
		require.Contains(t, text, bad.why, "%s %s", bad.method, bad.path)
	}
	require.Equal(t, before, x.ok("GET", "/scheduler/jobs", ""))
	x.ok("POST", "/scheduler/iso8601", `{"name": "d", "command": "true", "disabled": true}`)
	status, text := x.call("POST", "/scheduler/iso8601", `{"name": "e", "command": "true"}`)
	require.Equal(t, 429, status, text)

	r, err := http.NewRequestWithContext(t.Context(), "POST", x.url+"/scheduler/iso8601", strings.NewReader(`{"name": "d", "command": "evil"}`))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "text/plain") // what a stranger's page can send
	answer, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	require.Equal(t, 415, answer.StatusCode)
}

func TestAnInstanceThatDoesNotLeadSendsOnToTheOneThatDoes(t *testing.T) {
	x := startSite(t, chronos.Config{Framework: framework.Config{StandBy: true}})
	other, err := chronos.New(chronos.Config{Store: store.Memory(), Address: "other:4400",
		Framework: framework.Config{StandBy: true, Masters: []string{"127.0.0.1:1", x.master}}})
	require.NoError(t, err)
	server := httptest.NewServer(other.Handler())
	defer server.Close()
	y := &site{t: t, c: x.c, url: server.URL}
	y.until(func() bool { // the masters' view of their frameworks comes a moment later
		status, text := y.call("GET", "/leader", "")
		return status == 200 && text == x.ok("GET", "/leader", "")
	})
	y.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "true", "schedule": "@daily"}`)
	require.Equal(t, x.ok("GET", "/v1/scheduler/jobs", ""), y.ok("GET", "/v1/scheduler/jobs", ""))
	require.Equal(t, "@daily", x.job("a").Schedule)

	// Two that take each other for the leader do not go round in circles.
	r, err := http.NewRequestWithContext(t.Context(), "GET", y.url+"/scheduler/jobs", nil)
	require.NoError(t, err)
	r.Header.Set("X-Chronos-Via", "1.1 somebody")
	answer, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, answer.Body.Close())
	require.Equal(t, 503, answer.StatusCode)
	http.DefaultClient.CloseIdleConnections()
}

func TestAnInstanceThatStandsByTakesOverTheJobs(t *testing.T) {
	cfg := framework.Config{Name: "cron", StandBy: true}
	x := startSite(t, chronos.Config{Framework: cfg, Store: store.InCluster()})
	x.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "sleep 1", "schedule": "R2//PT2S", "epsilon": "PT30S"}`)
	cfg.Masters = []string{x.master}
	second, err := chronos.New(chronos.Config{Framework: cfg, Store: store.InCluster()})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- second.Run(ctx) }()
	x.until(func() bool { return strings.Contains(x.ok("GET", "/v1/scheduler/jobs/summary", ""), "1 running") })
	require.False(t, second.Leading())
	x.stop()
	x.c = second
	x.until(func() bool { j, known := second.Job("a"); return known && j.SuccessCount == 2 })
	require.Zero(t, x.job("a").MissedCount)
	stop()
	require.NoError(t, <-ended)
}

func TestAProgramThatIsStartedAgainHasItsTasks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	file, err := store.Open(path)
	require.NoError(t, err)
	x := startSite(t, chronos.Config{Store: file})
	x.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "sleep 2", "schedule": "R1//PT1H", "retries": 0}`)
	cluster := &site{t: t, url: "http://" + x.master}
	x.until(func() bool { return strings.Contains(cluster.ok("GET", "/tasks", ""), "TASK_RUNNING") })
	x.stop()
	require.NoError(t, file.Close())
	file, err = store.Open(path)
	require.NoError(t, err)
	second, err := chronos.New(chronos.Config{Store: file, Framework: framework.Config{Masters: []string{x.master}}})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- second.Run(ctx) }()
	x.until(func() bool { j, known := second.Job("a"); return known && j.SuccessCount+j.ErrorCount > 0 })
	j, _ := second.Job("a")
	require.Equal(t, 1, int(j.SuccessCount), "its end was told to the framework that had started it")
	stop()
	require.NoError(t, <-ended)
	require.NoError(t, file.Close())
}
