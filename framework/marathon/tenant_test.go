package marathon_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const tenantsPolicy = `{"rules": [
	{"principals": ["admin"], "grant": "admin"},
	{"principals": ["a"], "grant": "tenant", "roles": ["team-a"], "users": [":default", "a"], "apps": ["/a"]},
	{"principals": ["b"], "grant": "tenant", "roles": ["team-b"], "users": [":default", "b"], "apps": ["/b"]},
	{"principals": ["c"], "grant": "tenant", "apps": ["/c"]},
	{"principals": ["e"], "grant": "tenant", "apps": ["/e"]},
	{"principals": ["d"], "grant": "tenant", "roles": ["team-d"], "apps": ["/d"]}],
"admission": [{"principals": ["a"], "host_paths": ["/srv/a"], "images": ["r.example/a", ":none"], "networks": ["host"], "limit_ratio": 2,
	"limits": {"disk": 100}}, {"principals": ["d"], "service_access": "tenant"}, {"principals": ["e"], "disk_io": {"bandwidth": 50, "iops": 500}}],
"caps": [{"principals": ["a"], "deployments": 25}, {"principals": ["b"], "apps": 3, "instances": 5}, {"principals": ["c"], "store_mib": 1, "service_names": 1}]}`

func checkerFor(t *testing.T, name string) *access.Checker {
	policy, err := access.ParsePolicy([]byte(tenantsPolicy))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	return &access.Checker{Authorizer: table,
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: name}, nil })}
}

// as returns the site as a principal of tenantsPolicy sees it.
func (s *site) as(name string) *site {
	server := httptest.NewServer(checkerFor(s.t, name).Handler(s.m.Handler()))
	s.t.Cleanup(server.Close)
	out := *s
	out.url = server.URL
	return &out
}

func (s *site) expect(status int, want, method, path, body string) {
	s.t.Helper()
	got, _, text := s.call(method, path, body)
	require.Equal(s.t, status, got, "%.300s: %.300s", body, text)
	require.Contains(s.t, text, want)
}

func TestTenant_FinishedTaskIsChecked(t *testing.T) {
	s := open(t)
	a, admin := s.as("a"), s.as("admin")
	docker := func(key, value string) string {
		return fmt.Sprintf(`"container":{"docker":{"image":"r.example/a/x","parameters":[{"key":%q,"value":%q}]}}`, key, value)
	}
	for fields, want := range map[string]string{
		`"user":"a",` + docker("user", "b"):        `task.run on user \"b\"`,
		docker("volume", "/srv/b:/data"):           "host path",
		`"role":"*"`:                               "framework.subscribe",
		`"role":"a"`:                               "framework.subscribe",
		`"resourceLimits":{"mem":"unlimited"}`:     "unlimited mem",
		`"container":{"docker":{"image":"nginx"}}`: "image",
		`"networks":[{"mode":"container/bridge"}],"container":{"docker":{"image":"r.example/a/x"},"portMappings":[{"containerPort":80}]}`: "network",
		`"container":{"type":"MESOS","volumes":[{"containerPath":"d","mode":"RW","persistent":{"size":101}}]}`:                            "101 disk",
		`"fetch":[{"uri":"file:///srv/b/key"}]`:                                                          "host path",
		`"container":{"type":"MESOS","volumes":[{"containerPath":"d","hostPath":"/srv/b","mode":"RO"}]}`: "host path",
	} {
		app := `{"id":"/a/web","cmd":"x","instances":0,` + fields + `}`
		a.expect(403, want, "POST", "/v2/apps", app)
		a.expect(403, want, "PUT", "/v2/groups/a", `{"apps":[`+app+`]}`)
	}
	a.expect(403, "image", "POST", "/v2/pods",
		`{"id":"/a/pod","containers":[{"name":"c","exec":{"command":{"shell":"x"}}},{"name":"d","image":{"kind":"DOCKER","id":"nginx"}}]}`)
	a.expect(422, "/role", "POST", "/v2/apps", `{"id":"/a/web","cmd":"x","role":"team-a/invented"}`)
	require.Empty(t, s.m.Apps(false))
	a.expect(201, `"role":"team-a"`, "POST", "/v2/apps", `{"id":"/a/own","cmd":"x","instances":0,"user":"a",`+docker("volume", "/srv/a:/data:ro")+`}`)

	// An app from before the policy moves to the tenant's role when the tenant makes it grow.
	admin.expect(201, "", "POST", "/v2/apps", `{"id":"/a/old","cmd":"x","cpus":0.1,"mem":32,"instances":2}`)
	for _, c := range []struct {
		instances int
		role      string
	}{{1, ""}, {2, "team-a"}} {
		a.expect(200, "", "PUT", "/v2/apps/a/old?force=true", fmt.Sprintf(`{"instances":%d}`, c.instances))
		app, _ := s.m.App("/a/old")
		require.Equal(t, c.role, app.Role)
	}
	s.until("/v2/deployments", "=[]")
	s.until("/v2/apps/a/old/tasks", `"role":"team-a"`)
}

func TestTenant_Shares(t *testing.T) {
	s := open(t)
	a, b := s.as("a"), s.as("b")
	unplaceable := func(id string, instances int) string {
		return fmt.Sprintf(`{"id":%q,"cmd":"x","cpus":99,"instances":%d}`, id, instances)
	}
	for n := range 25 {
		a.expect(201, "", "POST", "/v2/apps", unplaceable(fmt.Sprint("/a/", n), 1))
	}
	a.expect(403, "25 deployments of your apps", "POST", "/v2/apps", unplaceable("/a/more", 1))
	a.expect(200, "", "DELETE", "/v2/apps/a/0?force=true", "")
	s.as("admin").expect(201, "", "POST", "/v2/apps", unplaceable("/ops", 1))

	b.expect(201, "", "POST", "/v2/apps", unplaceable("/b/1", 5))
	b.expect(403, "instances", "POST", "/v2/apps", unplaceable("/b/2", 1))
	b.expect(201, "", "POST", "/v2/apps", unplaceable("/b/2", 0))
	b.expect(201, "", "POST", "/v2/apps", unplaceable("/b/3", 0))
	b.expect(403, "apps", "POST", "/v2/apps", unplaceable("/b/4", 0))
	b.expect(200, "", "PUT", "/v2/apps/b/1?force=true", `{"instances":4}`)

	c, large := s.as("c"), `{"cmd":"`+strings.Repeat("x", 60_000)+`","instances":0}`
	for n := range 17 {
		c.expect(201, "", "PUT", fmt.Sprint("/v2/apps/c/", n), large)
	}
	c.expect(403, "MiB", "PUT", "/v2/apps/c/more", large)
}

func TestTenant_ServiceNames(t *testing.T) {
	s := open(t)
	c, app := s.as("c"), `{"cmd":"x","cpus":99,"instances":2}`
	c.expect(201, "", "PUT", "/v2/apps/c/1", app)
	c.expect(403, "too many service names", "PUT", "/v2/apps/c/2", app)
	c.expect(201, "", "PUT", "/v2/apps/c/2", `{"cmd":"x","instances":0}`)
	c.expect(403, "too many service names", "PUT", "/v2/apps/c/2?force=true", app)
	s.as("a").expect(201, "", "PUT", "/v2/apps/a/1", app)
	c.expect(200, "", "PUT", "/v2/apps/c/1?force=true", `{"instances":0}`)
	c.expect(200, "", "PUT", "/v2/apps/c/2?force=true", app)
}

func TestTenant_DefaultAccess(t *testing.T) {
	s := open(t)
	d, db := s.as("d"), `{"cmd":"x","instances":0,"portDefinitions":[{"port":5432}]}`
	s.as("b").expect(201, "", "PUT", "/v2/apps/b/db", db)
	d.expect(201, "", "PUT", "/v2/apps/d/db?strict=true", db)
	d.expect(200, `"access":"tenant"`, "GET", "/v2/apps/d/db", "")
	d.expect(201, `"access":"anyone"`, "POST", "/v2/apps?strict=true", `{"id":"/d/web","cmd":"x","instances":0,"access":"anyone"}`)
	d.expect(201, `"access":"tenant"`, "POST", "/v2/pods", `{"id":"/d/pod","scaling":{"kind":"fixed","instances":0},"containers":[
		{"name":"c","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"x"}},"endpoints":[{"name":"http","servicePort":5432}]}]}`)
	_, _, others := s.as("b").call("GET", "/v2/apps/b/db", "")
	require.NotContains(t, others, `"access"`)
}

// Apps without instances and groups without apps take no resources, so no quota bounds them.
func TestTenant_ServicePortsAndGroups(t *testing.T) {
	s := open(t)
	a := s.as("a")
	app := `{"cmd":"x","instances":0,"portDefinitions":[` + strings.Repeat(`{"port":0},`, 99) + `{"port":0}]}`
	for n := range 25 {
		a.expect(201, "", "PUT", fmt.Sprint("/v2/apps/a/", n), app)
	}
	a.expect(403, "service ports", "PUT", "/v2/apps/a/more", app)
	a.expect(403, "service ports", "PUT", "/v2/apps/a/more", `{"cmd":"x","instances":0,"portDefinitions":[{"port":8080}]}`)
	a.expect(403, "service ports", "POST", "/v2/pods", `{"id":"/a/pod","scaling":{"kind":"fixed","instances":0},"containers":[
		{"name":"c","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"x"}},"endpoints":[{"name":"http","servicePort":19000}]}]}`)
	s.as("b").expect(201, "", "PUT", "/v2/apps/b/web", app)

	groups := func(count int) string {
		list := make([]string, count)
		for n := range list {
			list[n] = fmt.Sprintf(`{"id":"g%d"}`, n)
		}
		return `{"id":"/a/groups","groups":[` + strings.Join(list, ",") + `]}`
	}
	a.expect(403, "too many groups", "POST", "/v2/groups", groups(2500))
	a.expect(201, "", "POST", "/v2/groups", groups(10))
}

func TestGroupRole_QuotaAndVolumes(t *testing.T) {
	s := serve(t, frameworktest.Config{})
	s.c.SetRole(frameworktest.Role{Name: "a", Limit: resource.Must("cpus:0.5").Quantities()})
	s.create(marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/a/web","role":"a","cmd":"x","cpus":0.25,"mem":32,"instances":8}`)})
	s.create(marathon.Request{Do: marathon.Create, Body: []byte(`{"id":"/b/db","role":"b","cmd":"x","cpus":0.25,"mem":32,
		"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`)})
	for range 2 {
		s.c.Run(time.Minute)
		db, _ := s.m.App("/b/db")
		require.Equal(t, 1, db.TasksRunning)
		require.Len(t, s.f.Processes(), 3, "two instances fill the quota")
		s.f.Restart(s.next())
	}
}

func TestTenant_QueueHidesOthersVictims(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 1})
	s.put(map[string]any{"id": "/b/web", "cmd": "serve", "cpus": 1})
	s.submit(2, launcher.Task{Task: offer.Task{MaxCompletion: 10 * time.Minute}})
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 3 })
	s.put(map[string]any{"id": "/a/web", "cmd": "serve", "cpus": 3, "role": "a"})
	require.NotEmpty(t, s.demand(offer.DemandPlanned).Victims)
	w := httptest.NewRecorder()
	checkerFor(t, "a").Handler(s.m.Handler()).ServeHTTP(w, httptest.NewRequest("GET", "/v2/queue", nil))
	require.Contains(t, w.Body.String(), `"victims":[{`)
	require.NotRegexp(t, "batch-|b_web", w.Body.String())
}

func TestTenant_PolicyBoundsServices(t *testing.T) {
	for name, want := range map[string][]int{"a": {1024, 2000}, "c": {1024, 10_000}} {
		terms, err := access.TermsOf(checkerFor(t, name).Context(t.Context(), access.Principal{Name: name}, "", ""))
		require.NoError(t, err)
		tenant := marathon.TenantOf(terms)
		_, joint := tenant.Share(marathontypes.LimitServiceNames, 10_000)
		require.Equal(t, want, []int{tenant.LowestPort, joint}, name)
	}
}

func TestTenant_DiskIODefault(t *testing.T) {
	e := open(t).as("e")
	e.expect(201, `"diskIO":{"bandwidth":50,"iops":9}`, "POST", "/v2/apps", `{"id":"/e/app","cmd":"x","instances":0,"diskIO":{"iops":9}}`)
	e.expect(403, "disk iops 501", "POST", "/v2/apps", `{"id":"/e/more","cmd":"x","diskIO":{"iops":501}}`)
	e.expect(201, `"diskIO":{"bandwidth":50,"iops":500}`, "POST", "/v2/pods",
		`{"id":"/e/pod","containers":[{"name":"c","resources":{"cpus":0.1,"mem":32},"exec":{"command":{"shell":"x"}}}]}`)
}
