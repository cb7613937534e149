package launcher_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// Each line of a conversation is "CALLER METHOD PATH [BODY] => STATUS TEXT", and the answer must contain
// TEXT, or must not if that begins with "!".
func TestHTTP(t *testing.T) {
	t.Parallel()
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["viewer"], "actions": ["job.view"], "jobs": ["*"]},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": [":default", "a"], "jobs": ["a-*"]},
		{"principals": ["b"], "grant": "tenant", "roles": ["b"], "users": ["b"], "jobs": ["b-*"]},
		{"principals": ["c"], "grant": "tenant", "roles": ["c"], "users": ["c"], "jobs": ["c-*", "a-x"]}],
		"admission": [{"principals": ["a"], "limits": {"gpus": 1}}],
		"caps": [{"principals": ["b"], "jobs": 1}, {"principals": ["c"], "store_mib": 1}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{JoinRoles: true},
		Access: &access.Checker{Authorizer: table, Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
			return access.Principal{Name: strings.TrimPrefix(r.Header.Get("Caller"), "nobody")}, nil
		})}})
	require.NoError(t, err)
	clustertest.Start(t, clustertest.Config{Slaves: 1, Setup: func(i int, n *meros.Node) {
		if i == 0 {
			require.NoError(t, n.Register("jobs", l.Serve))
		}
	}})
	handler := l.Handler()
	converse := func(lines string) {
		lines = strings.ReplaceAll(lines, "LATER", `"command":"true","start":"2100-01-01T00:00:00Z"`)
		for line := range strings.Lines(strings.TrimSpace(lines)) {
			request, answer, _ := strings.Cut(strings.TrimSpace(line), " => ")
			f := strings.SplitN(request+" ", " ", 4)
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), f[1], "http://localhost"+f[2], strings.NewReader(f[3]))
			r.Header.Set("Caller", f[0])
			r.Header.Set("Content-Type", "application/json")
			handler.ServeHTTP(w, r)
			status, text, _ := strings.Cut(answer, " ")
			assert.Equal(t, status, w.Result().Status[:3], "%.300s: %.2000s", request, w.Body)
			if absent, negated := strings.CutPrefix(text, "!"); negated {
				assert.NotContains(t, w.Body.String(), absent, request)
			} else {
				assert.Contains(t, w.Body.String(), text, "%.300s", request)
			}
		}
	}
	converse(`
		admin POST /v1/jobs {"jobs":[{"id":"bad","command":"exit $MEROS_ARRAY_INDEX","array":{"first":0,"last":1},"labels":{"k":"v"}}]} => 200 "bad"
		admin GET /v1/jobs/bad?wait=1m => 200 "children":{"failed":1,"succeeded":1}
		admin GET /v1/jobs?state=FAILED&parent=bad&label=k=v&since=1h => 200 exited with status 1
		admin GET /v1/jobs?limit=1 => 200 "next":"3"
		admin GET /v1/counts?top=true => 200 {"counts":[{"name":"command","states":{"failed":1}}]}
		admin POST /v1/jobs/bad/retry => 200
		admin GET /v1/jobs/bad_1?wait=1m => 200 "task":"bad_1.2"
		admin GET /v1/jobs/bad?wait=1m => 200 "state":"failed"
		admin POST /v1/jobs {"jobs":[{"id":"bad","command":"true"}]} => 409 only other work needs a new ID
		admin DELETE /v1/jobs/bad => 200
		admin GET /v1/jobs/bad_1 => 404 no such task
		admin POST /v1/jobs {"jobs":[{"id":"x","comand":"true"}]} => 400 comand
		admin POST /v1/jobs {"jobs":[{"id":"x"}]} => 400 exactly one of function and command
		admin POST /v1/jobs {"jobs":[{"id":"x","command":"true","heartbeat":"5s"}]} => 400 heartbeat 5s: must be 0 for a task that is no function (REASON
		admin POST /v1/jobs {"jobs":[{"id":"x","command":"true","timeout":"5"}]} => 400 with a unit
		admin POST /v1/jobs {"jobs":[{"id":"f","function":"f","input":{"b":12345678901234567890,"a":"<"},"start":"2100-01-01T00:00:00Z"}]} => 200
		admin POST /v1/jobs {"jobs":[{"id":"f","function":"f","input":{"a": "<", "b": 12345678901234567890}}]} => 200
		admin GET /v1/jobs/f => 200 12345678901234567890
		admin POST /v1/jobs {} => 400 allowed: 1 to 1000
		admin POST /v1/cancel?nmae=x => 400 must be one of state, name
		admin GET /v1/jobs?limit=5000 => 400 must be 1 to 1000
		admin GET /v1/jobs/x?wait=1h => 400 from 0s to 1m
		admin PUT /v1/periodic/p {"cron":"* * *","job":{"command":"true"}} => 400 five fields
		admin PUT /v1/periodic/p {"cron":"@daily","zone":"Mars","job":{"command":"true"}} => 400 Europe/Berlin`)
	converse(`
		a POST /v1/jobs {"jobs":[{"id":"1","name":"a-x",LATER,"limit":{"key":"k","running":1}}]} => 200
		a GET /v1/jobs/1?wait=10ms => 200 "limit":{"key":"a/k","running":1}
		a GET /v1/jobs => 200 "role":"a"
		a POST /v1/jobs {"jobs":[{"id":"2","name":"b-x",LATER}]} => 403 job.write
		a POST /v1/jobs {"jobs":[{"id":"2","name":"a-x","role":"b",LATER}]} => 403 framework.subscribe
		a POST /v1/jobs {"jobs":[{"id":"2","name":"a-x","user":"root",LATER}]} => 403 task.run
		a POST /v1/jobs {"jobs":[{"id":"2","name":"a-x","resources":"gpus:2",LATER}]} => 403 gpus
		a POST /v1/jobs {"tasks":[{"Task":{"ID":"2","Name":"a-x","Data":"Yi14Cg==","Executor":{"ID":"w","Function":"meros.worker"}}}]} => 403 b-x
		a POST /v1/jobs {"jobs":[{"id":"p:x","name":"a-x",LATER}]} => 400 children of functions
		b POST /v1/jobs {"jobs":[{"id":"2","name":"b-x","array":{"first":1,"last":2},LATER}]} => 429 jobs of yours
		a POST /v1/jobs {"groups":[{"ID":"2","Tasks":[{"Task":{"ID":"m","Name":"b-x"}}]}]} => 403 job.write
		b POST /v1/jobs {"jobs":[{"id":"2","name":"b-x","after":["1"],LATER}]} => 403 !a-x
		b POST /v1/jobs {"jobs":[{"id":"2","name":"b-x",LATER}]} => 200
		b POST /v1/jobs {"jobs":[{"id":"3","name":"b-x",LATER}]} => 429 jobs of yours
		b POST /v1/jobs {"jobs":[{"id":"2","name":"b-x",LATER}]} => 200
		a PUT /v1/periodic/a-p {"cron":"@yearly","job":{"name":"a-x","command":"true"}} => 200
		a GET /v1/periodic => 200 a-p
		b GET /v1/periodic => 200 !a-p
		b PUT /v1/periodic/a-p {"cron":"@yearly","job":{"name":"b-x","command":"true"}} => 403
		b DELETE /v1/periodic/a-p => 403
		a DELETE /v1/periodic/a-p => 200
		b GET /v1/jobs => 200 !a-x
		b GET /v1/jobs => 200 b-x
		b GET /v1/jobs?name=a-x => 403
		b GET /v1/counts => 200 !a-x
		b GET /v1/jobs/1 => 403 !a-x
		b POST /v1/jobs/1/cancel => 403
		b GET /v1/jobs/1/history => 403
		viewer GET /v1/jobs/1/history => 403
		b POST /v1/jobs/1/send {"name":"s"} => 403
		viewer POST /v1/jobs/1/send {"name":"s"} => 403
		b POST /v1/jobs/1/retry => 403
		b DELETE /v1/jobs/1 => 403
		b POST /v1/names/a-x/pause => 403
		b POST /v1/names/a-x/resume => 403
		b POST /v1/resume => 403
		b POST /v1/retry?name=a-x => 403
		b POST /v1/cancel => 200 {"count":1}
		b POST /v1/cancel => 200 {"count":0}
		viewer GET /v1/jobs/1 => 200 scheduled
		viewer POST /v1/cancel => 403
		viewer POST /v1/jobs {"jobs":[{"id":"4",LATER}]} => 403
		nobody GET /v1/jobs => 401
		nobody GET /ping => 200
		a POST /v1/names/a-x/pause => 200
		a POST /v1/retry?state=scheduled => 200 {"count":1}
		a GET /v1/counts => 200 {"counts":[{"name":"a-x","paused":true,"states":{"waiting":1}}]}
		a POST /v1/jobs/1/cancel => 200
		a POST /v1/names/a-x/resume => 200`)

	// Two of these scripts fit into a MiB. The jobs of another role do not count, even under a shared name.
	converse(strings.ReplaceAll(`
		a POST /v1/jobs {"jobs":[{"id":"big","name":"a-x",LATER,"env":{"A":"SCRIPT"}}]} => 200
		c POST /v1/jobs {"jobs":[{"id":"c1","name":"c-x",LATER,"env":{"A":"SCRIPT"}}]} => 200
		c POST /v1/jobs {"jobs":[{"id":"c2","name":"a-x",LATER,"env":{"B":"SCRIPT"}}]} => 200
		c POST /v1/jobs {"jobs":[{"id":"c3","name":"c-y",LATER,"env":{"C":"SCRIPT"}}]} => 429 store_mib: 1)
		c POST /v1/jobs {"jobs":[{"id":"c1","name":"c-x",LATER,"env":{"A":"SCRIPT"}}]} => 200
		c POST /v1/jobs {"jobs":[{"id":"c4","name":"c-x",LATER,"array":{"first":1,"last":5000}}]} => 429 store_mib
		c POST /v1/jobs/c1/cancel => 200
		c GET /v1/jobs/c1?wait=1m => 200 cancelled
		c POST /v1/jobs {"jobs":[{"id":"c3","name":"c-y",LATER,"env":{"C":"SCRIPT"}}]} => 200`, "SCRIPT", strings.Repeat("#", 400<<10)))

	// A tenant may have more names than a filter can list.
	for part := range 11 {
		var tasks []launcher.Task
		for i := range 1000 {
			name := fmt.Sprint("a-", part, "-", i)
			tasks = append(tasks, launcher.Task{Role: "a", Start: time.Now().AddDate(1, 0, 0),
				Task: offer.Task{ID: offer.TaskID(name), Function: name, Resources: resource.Must("cpus:1")}})
		}
		require.NoError(t, l.Enqueue(t.Context(), tasks...))
	}
	converse(`
		a GET /v1/jobs?limit=1 => 200 "id":"a-10-999"
		a GET /v1/jobs?limit=1&order=oldest => 200 "id":"1"
		a GET /v1/counts => 200 "a-5-500"`)
}
