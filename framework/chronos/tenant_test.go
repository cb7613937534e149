package chronos_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

func TestTenant_FinishedTaskRoleAndCaps(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": [":default", "a"], "jobs": ["a-*"]},
		{"principals": ["b"], "grant": "tenant", "roles": ["b"], "users": ["b"], "jobs": ["b-*"]}],
		"admission": [{"principals": ["a"], "host_paths": ["/srv/a"], "images": ["r.example/a", ":none"], "networks": ["host"], "limits": {"gpus": 1}},
			{"principals": ["b"], "disk_io": {"iops": 500}}],
		"caps": [{"principals": ["a"], "jobs": 2}, {"principals": ["b"], "store_mib": 1}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	call := func(name, method, path, body string) (int, string) {
		checker := &access.Checker{Authorizer: table,
			Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: name[:1]}, nil })}
		server := httptest.NewServer(checker.Handler(x.c.Handler()))
		defer server.Close()
		tenant := *x
		tenant.url = server.URL
		return tenant.call(method, path, body)
	}
	post := func(name, fields string) (int, string) {
		return call(name, "POST", "/v1/scheduler/iso8601", `{"name":"`+name+`","command":"true","schedule":"R/2200-01-01T00:00:00Z/PT1H",`+fields+`}`)
	}
	expect := func(status int, want, name, fields string) {
		t.Helper()
		got, body := post(name, fields)
		require.Equal(t, status, got, "%.200s: %s", fields, body)
		require.Contains(t, body, want)
	}
	docker := func(key, value string) string {
		return fmt.Sprintf(`"container":{"image":"r.example/a/x","parameters":[{"key":%q,"value":%q}]}`, key, value)
	}
	for fields, want := range map[string]string{
		`"runAsUser":"a",` + docker("user", "b"): "task.run", docker("volume", "/srv/b:/data"): "host path",
		`"role":"*"`: "framework.subscribe", `"role":"b"`: "framework.subscribe", `"gpus":2`: "gpus", `"uris":["file:///srv/b/key"]`: "host path",
		`"container":{"image":"nginx"}`: "image", `"container":{"image":"r.example/a/x","network":"BRIDGE"}`: "network",
		`"container":{"image":"r.example/a/x","volumes":[{"containerPath":"/d","hostPath":"/srv/b"}]}`: "host path",
	} {
		expect(403, want, "a-1", fields)
	}
	expect(422, "lists for you", "a-1", `"role":"a/invented"`)
	expect(422, "gpus", "a-1", `"gpus":-1`)
	expect(204, "", "a-1", `"gpus":1,`+docker("volume", "/srv/a:/data"))
	job, _ := x.c.Job("a-1")
	require.Equal(t, []any{"a", 1}, []any{job.Role, job.GPUs})
	require.Equal(t, []string{"/srv/a"}, chronos.HostRootsOf(job))

	expect(204, "", "a-2", `"cpus":1`)
	expect(429, "jobs of yours", "a-3", `"cpus":1`)
	expect(204, "", "a-2", `"cpus":2`)
	large := fmt.Sprintf(`"description":%q`, strings.Repeat("x", 60<<10))
	for n := range 17 {
		expect(204, "", fmt.Sprint("b-", n), large)
	}
	expect(429, "MiB", "b-more", large)
	job, _ = x.c.Job("b-0")
	require.Equal(t, "b", job.RunAsUser, "a tenant who may not use the default user gets its own")
	require.Equal(t, 500, job.DiskIO.IOPS)
	expect(403, "disk iops 501", "b-0", `"diskIO":{"iops":501}`)

	// An operator's job runs as the default user, which the tenant's own jobs would not.
	x.ok("POST", "/v1/scheduler/iso8601", `{"name":"b-operator","command":"true",`+never+`}`)
	status, body := call("b", "PUT", "/v1/scheduler/job/b-operator?arguments=x", "")
	require.Equal(t, 403, status, body)
	status, body = call("b", "PUT", "/v1/scheduler/job/b-0?arguments=x", "")
	require.Equal(t, 204, status, body)

	for name, resumed := range map[string]int{"b-operator": 403, "b-0": 200} {
		status, body = call("b", "PATCH", "/v1/scheduler/job/"+name, `{"disabled":true}`)
		require.Equal(t, 200, status, body)
		status, body = call("b", "PATCH", "/v1/scheduler/job/"+name, `{"disabled":false}`)
		require.Equal(t, resumed, status, body)
	}
}

func TestRole_QuotaBoundsRuns(t *testing.T) {
	c := simulate(t, frameworktest.Config{})
	c.cluster.SetRole(frameworktest.Role{Name: "a", Limit: resource.Must("cpus:1").Quantities()})
	for n := range 3 {
		c.add(fmt.Sprintf(`{"name":"a-%d","role":"a","command":"sleep 600","cpus":1,"epsilon":"PT1H"}`, n))
		c.add(fmt.Sprintf(`{"name":"b-%d","role":"b","command":"sleep 600","cpus":1,"epsilon":"PT1H"}`, n))
	}
	c.cluster.Run(time.Minute)
	require.Equal(t, 4, c.cluster.Running())
}
