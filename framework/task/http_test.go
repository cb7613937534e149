package task_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/access"
)

// Each line of a conversation is "CALLER METHOD PATH [BODY] => STATUS TEXT", and the answer must contain
// TEXT, or must not if that begins with "!".
func TestHTTP_SharedFunction(t *testing.T) {
	t.Parallel()
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "jobs": ["a-*", "work"]},
		{"principals": ["a"], "actions": ["job.view"], "jobs": ["seen"]},
		{"principals": ["b"], "grant": "tenant", "roles": ["b"], "jobs": ["b-*", "work"]}],
		"caps": [{"principals": ["b"], "jobs": 1}]}`))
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
		lines = strings.ReplaceAll(lines, "LATER", `"function":"work","start":"2100-01-01T00:00:00Z"`)
		for line := range strings.Lines(strings.TrimSpace(lines)) {
			request, answer, _ := strings.Cut(strings.TrimSpace(line), " => ")
			f := strings.SplitN(request+" ", " ", 4)
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), f[1], "http://localhost"+f[2], strings.NewReader(f[3]))
			r.Header.Set("Caller", f[0])
			r.Header.Set("Content-Type", "application/json")
			handler.ServeHTTP(w, r)
			status, text, _ := strings.Cut(answer, " ")
			assert.Equal(t, status, w.Result().Status[:3], "%s: %s", request, w.Body)
			if absent, negated := strings.CutPrefix(text, "!"); negated {
				assert.NotContains(t, w.Body.String(), absent, request)
			} else {
				assert.Contains(t, w.Body.String(), text, request)
			}
		}
	}
	converse(`
		admin POST /v1/jobs {"jobs":[{"id":"program",LATER}]} => 200
		a POST /v1/jobs {"jobs":[{"id":"of-a",LATER,"warm":true,"headers":{"meros-tenant":"b","meros-functions":"*"}}]} => 200
		b POST /v1/jobs {"jobs":[{"id":"of-b",LATER}]} => 200
		b POST /v1/jobs {"jobs":[{"id":"more",LATER}]} => 429 jobs of yours
		a GET /v1/jobs/of-a => 200 "meros-tenant":"a"
		a GET /v1/jobs/of-a => 200 "meros-functions":"a-* work"
		admin GET /v1/jobs/program => 200 !meros-tenant
		b GET /v1/jobs/of-a => 403
		b GET /v1/jobs/program => 403
		b POST /v1/jobs/of-a/cancel => 403
		b POST /v1/jobs/of-a/retry => 403
		b DELETE /v1/jobs/of-a => 403
		a POST /v1/jobs {"jobs":[{"id":"reader",LATER,"after":["of-b"]}]} => 403
		b GET /v1/jobs => 200 of-b
		b GET /v1/jobs?name=work => 200 !of-a
		b GET /v1/counts => 200 {"counts":[{"name":"work","states":{"scheduled":1}}]}
		b POST /v1/names/work/pause => 403 begin with
		admin POST /v1/names/work/pause => 200
		b POST /v1/names/work/resume => 403
		b POST /v1/names/b-x/pause => 200
		b POST /v1/cancel?name=work => 200 {"count":1}
		admin GET /v1/counts?name=work => 200 {"cancelled":1,"scheduled":2}
		a PUT /v1/periodic/work {"cron":"@yearly","job":{"function":"work"}} => 200
		a GET /v1/periodic => 200 work
		b GET /v1/periodic => 200 !work
		b PUT /v1/periodic/work {"cron":"@daily","job":{"function":"work"}} => 403
		b DELETE /v1/periodic/work => 403
		a DELETE /v1/periodic/work => 200
		admin PUT /v1/periodic/s {"cron":"@yearly","task":{"Task":{"Function":"work","Resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}],"Secrets":[{"Name":"db","Variable":"DB"}]}}} => 200
		admin GET /v1/periodic => 200 "secrets":["db"]`)
	converse(`
		admin POST /v1/jobs {"jobs":[{"id":"x",LATER},{"id":"y",LATER,"timeout":"-1s"}]} => 400 jobs[1]: timeout -1s: must not
		admin POST /v1/jobs {"jobs":[{"id":"x",LATER,"retries":-5}]} => 400 jobs[0]: retries -5: must
		admin POST /v1/jobs {"jobs":[{"id":"x",LATER,"limit":{"key":"k","running":-1}}]} => 400 jobs[0]: limit.running -1: must
		admin POST /v1/jobs {"jobs":[{"id":"x","start":"tomorrow"}]} => 400 start \"tomorrow\": is not valid (allowed: a time
		admin POST /v1/jobs {"jobs":[{"id":"x","start":5}]} => 400 start 5: is not valid (allowed: a time
		admin POST /v1/jobs {"jobs":[{"id":"x","timeout":5}]} => 400 timeout 5: is not a string
		admin POST /v1/jobs {"jobs":[{"id":"x","retries":"5"}]} => 400 retries \"5\": is not valid (allowed: a whole number
		admin POST /v1/jobs {"jobs":[{"id":"..",LATER}]} => 400 names a directory
		admin POST /v1/jobs {"jobs":[{"id":"x",LATER,"role":"a b"}]} => 400 must be a valid name of a role
		admin PUT /v1/periodic/p {"cron":"@daily","job":{"function":"work","retries":-5}} => 400 job: retries -5: must`)
}
