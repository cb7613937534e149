package chronos_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/offer/access"
)

// TestAccessOfEveryRoute runs every route against every kind of caller, for a job of alice.
func TestAccessOfEveryRoute(t *testing.T) {
	callers := map[string]access.Principal{
		"owner":    {Name: "alice"},
		"other":    {Name: "bob"},
		"viewer":   {Name: "prometheus", Groups: []string{access.GroupViewer}},
		"operator": {Name: "ops", Groups: []string{access.GroupOperator}},
		"slave":    {Name: "node-2", Groups: []string{access.GroupSlave}},
		"task":     {Groups: []string{access.GroupTask}},
		"nobody":   {},
	}
	policy := access.Initial()
	for _, name := range []string{"alice", "bob"} {
		policy.Rules = append(policy.Rules, access.Rule{Principals: []string{name}, Grant: "tenant", Jobs: []string{name + "-*"}})
	}
	table, err := access.Compile(policy)
	require.NoError(t, err)
	x := startIdleSite(t, chronos.Config{Access: &access.Checker{Authorizer: table,
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) { return callers[r.Header.Get("Caller")], nil })}})
	handler := x.c.Handler()
	ask := func(caller, method, path, body string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, x.url+path, strings.NewReader(body))
		r.Header.Set("Caller", caller)
		handler.ServeHTTP(w, r)
		return w
	}

	const (
		owners  = "owner operator"
		readers = "owner other viewer operator"
		listers = readers + " task" // lists are filtered, so they need no right
		job     = `{"name":"alice-job","command":"true","schedule":"R/2200-01-01T00:00:00Z/PT1H"}`
		child   = `{"name":"alice-child","command":"true","parents":["alice-job"]}`
	)
	type row struct{ route, body, allowed string }
	rows := []row{
		{"GET /ping", "", readers + " slave task nobody"},
		{"GET /leader", "", readers},
		{"GET /logging", "", readers},
		{"POST /logging", "{}", "operator"},
		{"GET /metrics", "", "viewer operator"},
		{"GET /metrics/prometheus", "", "viewer operator"},
		{"GET /{$}", "", "operator"},
	}
	for _, base := range []string{"/scheduler", "/v1/scheduler"} {
		for _, r := range []row{
			{"POST /iso8601", job, owners},
			{"PUT /iso8601", job, owners},
			{"POST /dependency", child, owners},
			{"PUT /dependency", child, owners},
			{"POST /plan", job, owners},
			{"GET /leader", "", readers},
			{"GET /info", "", readers},
			{"GET /jobs", "", listers},
			{"GET /jobs/search", "", listers},
			{"GET /jobs/summary", "", listers},
			{"GET /stats/{kind}", "", listers},
			{"GET /graph/dot", "", listers},
			{"GET /graph/csv", "", listers},
			{"GET /job/{name}", "", owners},
			{"GET /job/stat/{name}", "", owners},
			{"GET /history/{name}", "", owners},
			{"PUT /job/{name}", "", owners},
			{"PATCH /job/{name}", `{"disabled":false}`, owners},
			{"PUT /job/success/{name}", "", owners},
			{"PUT /task/{id}", `{"statusCode":0}`, owners + " task"}, // a run reports for itself
			{"POST /job/{name}/task/{id}/progress", "{}", owners + " task"},
			{"DELETE /task/kill/{name}", "", owners},
			{"DELETE /task/all", "", listers},  // it only explains that it is not supported
			{"DELETE /job/{name}", "", owners}, // the child keeps the job from being deleted
		} {
			r.route = strings.Replace(r.route, " ", " "+base, 1)
			rows = append(rows, r)
		}
	}
	var listed []string
	for _, r := range rows {
		listed = append(listed, r.route)
	}
	routes := chronos.Routes(x.c)
	for route := range routes {
		assert.True(t, slices.Contains(listed, route), "%s has no row", route)
	}

	require.Equal(t, http.StatusNoContent, ask("owner", "POST", "/scheduler/iso8601", job).Code)
	fill := strings.NewReplacer("{name}", "alice-job", "{id}", "ct:1:0:alice-job", "{kind}", "mean", "{$}", "")
	for _, r := range rows {
		require.NotNil(t, routes[r.route], "%s is not a route", r.route)
		method, path, _ := strings.Cut(fill.Replace(r.route), " ")
		for caller, p := range callers {
			w := ask(caller, method, path, r.body)
			what := []any{"%s, %s: %d %s", caller, r.route, w.Code, w.Body}
			switch {
			case slices.Contains(strings.Fields(r.allowed), caller):
				assert.True(t, w.Code != 401 && w.Code != 403 && w.Code < 500, what...)
				if method == "GET" && !strings.Contains(owners, caller) {
					assert.NotContains(t, w.Body.String(), "alice", what...)
				}
			case p.Anonymous():
				assert.Equal(t, 401, w.Code, what...)
			default:
				assert.Equal(t, 403, w.Code, what...)
			}
		}
	}

	// The right is checked on the task's job, so the answer must not depend on the job in the path.
	progress := func(name string) string {
		w := ask("other", "POST", "/scheduler/job/"+name+"/task/ct:1:0:bob-job/progress", "{}")
		return strings.ReplaceAll(w.Body.String(), name, "")
	}
	require.Equal(t, progress("alice-none"), progress("alice-job"))
}
