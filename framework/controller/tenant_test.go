package controller

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

type auditLog struct {
	mu    sync.Mutex
	lines []string
}

func (a *auditLog) Audit(r access.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lines = append(a.lines, fmt.Sprint(r.Principal, " ", r.Action, " ", r.Object.Name, " ", r.Result))
}

func (a *auditLog) all() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.lines)
}

func TestTenant_DiskIODefault(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["a"], "grant": "admin"}],
		"admission": [{"principals": ["a"], "disk_io": {"iops": 500}}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	in := &instance{cfg: Config{Access: &access.Checker{Authorizer: table}}}
	start := controllercore.Start{Key: "k", Template: controllercore.Template{Task: new(launcher.Task)}}

	verdict := in.authorize(t.Context(), controllercore.Authorize{Name: "db", Callers: []controllercore.Caller{{Name: "a"}}, Starts: []controllercore.Start{start}})
	require.Empty(t, verdict.Err)
	require.Equal(t, 500, verdict.Starts[0].Task.Task.DiskIO.IOPS)
}

func TestTenant_ServiceAccessIsTheObjects(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["a"], "grant": "admin"}],
		"admission": [{"principals": ["a"], "service_access": "tenant"}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	in := &instance{cfg: Config{Access: &access.Checker{Authorizer: table}}}
	for _, stored := range []offer.ServiceAccess{offer.AccessDefault, offer.AccessTenant} {
		task := &launcher.Task{Task: offer.Task{Discovery: &offer.Discovery{Name: "db", Ports: []offer.DiscoveryPort{{Number: FirstPort}}}}}
		starts := []controllercore.Start{{Key: "k", Template: controllercore.Template{Task: task}}}
		verdict := in.authorize(t.Context(), controllercore.Authorize{Name: "db", Callers: []controllercore.Caller{{Name: "a"}}, Starts: starts, Access: stored})
		require.Empty(t, verdict.Err)
		require.Equal(t, stored, verdict.Starts[0].Task.Task.Discovery.Access)
	}
}

func TestTenant_SharedVolumes(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["root"], "grant": "admin"},
		{"principals": ["alice", "amy"], "grant": "tenant", "roles": ["a"], "users": ["*"], "objects": ["*"]},
		{"principals": ["bob"], "grant": "tenant", "roles": ["b"], "users": ["*"], "objects": ["*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	in := &instance{cfg: Config{Access: &access.Checker{Authorizer: table}}}
	volumes := []offer.Volume{{Shared: "cache", ContainerPath: "c"}}
	authorized := func(callers ...controllercore.Caller) string {
		task := &launcher.Task{Task: offer.Task{Command: &offer.Command{Value: "true"}, Volumes: volumes}}
		start := controllercore.Start{Key: "k", Revision: "r", Template: controllercore.Template{Task: task}}
		verdict := in.authorize(t.Context(), controllercore.Authorize{Name: "db", Callers: callers, Starts: []controllercore.Start{start}})
		require.Empty(t, verdict.Err)
		require.Equal(t, "r", verdict.Starts[0].Revision)
		return verdict.Starts[0].Task.Task.Volumes[0].Shared
	}

	own := authorized(controllercore.Caller{Name: "alice"})
	require.NotEqual(t, own, authorized(controllercore.Caller{Name: "bob"}))
	require.Equal(t, own, authorized(controllercore.Caller{Name: "amy"}), "members share")
	require.Equal(t, own, authorized(controllercore.Caller{Name: "alice"}, controllercore.Caller{Name: "root"}), "an operator's edit keeps the volume")
	require.Equal(t, own, authorized(controllercore.Caller{Name: "root"}, controllercore.Caller{Name: "alice"}), "a tenant's edit does not reach the operator's")
	require.Equal(t, "cache", authorized(controllercore.Caller{Name: "root"}))
}

func TestTenants(t *testing.T) {
	audit := new(auditLog)
	l := startLive(t, inputKind(), clustertest.Config{Configure: func(_ int, cfg *meros.Config) { cfg.Auditor = audit }})
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["group:local", "root"], "grant": "admin"},
		{"principals": ["alice"], "grant": "tenant", "roles": ["a"], "objects": ["script/a-*"]},
		{"principals": ["peer"], "grant": "tenant", "roles": ["a"], "objects": ["script/a-*"]},
		{"principals": ["pusher"], "grant": "tenant", "roles": ["p"], "objects": ["script/a-*"]},
		{"principals": ["bob"], "grant": "tenant", "roles": ["b"], "objects": ["script/b-*"]}],
		"admission": [{"principals": ["alice"], "limits": {"disk": 5}}],
		"caps": [{"principals": ["alice"], "objects": 2, "instances": 2}]}`))
	require.NoError(t, err)
	m, tokens := l.Node(0).Master(), map[string]string{}
	require.NoError(t, m.SetPolicy(l.ctx, policy))
	for _, who := range []string{"alice", "bob", "peer", "pusher", "root"} {
		token, err := m.CreateToken(l.ctx, pki.TokenSpec{Principal: who})
		require.NoError(t, err)
		tokens[who] = token.Token
	}
	ask := func(who, request string) string { return l.ask(0, tokens[who], request, `{"spec": {}}`) }
	passed := func(o scripted) bool { return o.Observed == o.Generation || o.Error != "" }
	apply := func(who, name, spec string) scripted {
		require.Regexp(t, "^20", l.ask(0, tokens[who], "PUT v1/objects/"+name, `{"spec": `+spec+`}`))
		return l.await(0, name, passed)
	}

	require.Empty(t, apply("alice", "a-1", `{"keys": ["k"], "service": "web.a"}`).Error)
	l.await(0, "a-1", func(o scripted) bool { return o.Status.Ready == 1 })
	testenv.Eventually(t, "the owner sees it", func() bool { return strings.Contains(ask("alice", "GET /tasks"), "script~a-1~k~") })
	require.Contains(t, ask("alice", "GET /tasks"), `"role":"a"`)
	require.Contains(t, ask("alice", "GET v1/objects"), `"owner":"alice"`)
	for _, request := range []string{"GET v1/objects/a-1", "GET v1/objects/a-1?watch", "PUT v1/objects/a-1", "DELETE v1/objects/a-1", "POST v1/objects/a-1/hold/x", "GET metrics",
		"PUT v1/objects/a-1/values/load", "POST v1/objects/a-1/events/idle"} {
		require.Regexp(t, "^403", ask("bob", request), request)
	}
	require.Subset(t, audit.all(), []string{"alice object.write script/a-1 allowed", "bob object.write script/a-1 denied",
		"alice task.run script/a-1 allowed"})

	for spec, want := range map[string]string{
		`"role": "b"`:        `framework.subscribe on role "b"`,
		`"role": "a/more"`:   "the policy does not list it",
		`"user": "root"`:     `task.run on user "root"`,
		`"service": "web.b"`: `the service name "web.b"`,
		`"secret": "b/db"`:   "secret.use",
		`"volume": true`:     "a request of 10 disk",
		`"gang": 2`:          "its owner would have 3 tasks (allowed: at most 2)",
	} {
		require.Contains(t, apply("alice", "a-2", `{"keys": ["k"], `+spec+`}`).Error, want)
	}
	require.Regexp(t, "^429.*its owner would have 3 objects", ask("alice", "PUT v1/objects/a-3"))

	// A sender who would make passes fail is refused, whether or not the object has tasks.
	for _, object := range []string{"v1/objects/a-1", "v1/objects/a-2"} {
		set := func(who string) string { return l.ask(0, tokens[who], "PUT "+object+"/values/load", `{"value": 1}`) }
		require.Regexp(t, "^403.*must be allowed to run its tasks.*framework.subscribe", set("pusher"))
		require.NotContains(t, ask("alice", "GET "+object), `"values"`)
		require.Regexp(t, "^200", set("peer"))
	}

	// Neither an owner nor another writer lends its rights to the other.
	const elsewhere = `{"keys": ["k"], "role": "other"}`
	require.Contains(t, apply("root", "a-2", elsewhere).Error, `"alice" is not allowed`)
	apply("root", "a-4", `{}`)
	o := apply("alice", "a-4", elsewhere)
	require.Equal(t, "root", o.Owner)
	require.Contains(t, o.Error, `"alice" is not allowed`)
	o.Spec.Protect = 1
	_, err = l.of[0].Apply(l.ctx, "a-4", o.Spec)
	require.NoError(t, err)
	require.Contains(t, l.await(0, "a-4", passed).Error, `"alice" is not allowed`, "nor does the program, by editing a field")
	require.Empty(t, apply("root", "a-4", `{"keys": ["k"], "role": "other", "protect": 1}`).Error, "the owner takes the spec over")

	// Nor does an event borrow the owner's rights.
	apply("root", "a-5", `{}`)
	require.Regexp(t, "^200", l.ask(0, tokens["alice"], "POST v1/objects/a-5/events/run-as", `{"payload": "other"}`))
	require.Contains(t, l.await(0, "a-5", func(o scripted) bool { return o.Error != "" }).Error, `"alice" is not allowed`)
	require.Empty(t, apply("root", "a-5", `{}`).Error)
	require.NotRegexp(t, `"events"|"tasks"`, ask("root", "GET v1/objects/a-5"), "the owner has dropped the event")

	testenv.Eventually(t, "the owner sees it", func() bool { return strings.Contains(ask("alice", "GET /problems"), "script/a-2") })
	for _, request := range []string{"GET v1/objects", "GET /tasks", "GET /problems"} {
		require.NotRegexp(t, `^[^2]|\ba-\d`, ask("bob", request), request)
	}
	watch := l.open(0, tokens["bob"], "GET v1/objects?watch", "")
	defer watch.Body.Close()
	first, _ := bufio.NewReader(watch.Body).ReadString('\n')
	require.JSONEq(t, `{"type": "synced"}`, first)
}

func TestTenant_HostRoots(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["root"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": [":default"], "objects": ["script/*"]}],
		"admission": [{"principals": ["a"], "host_paths": ["/srv/a/*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	in := &instance{cfg: Config{Access: &access.Checker{Authorizer: table}}}
	in.core.Kind = "script"
	task := &launcher.Task{Task: offer.Task{Command: &offer.Command{}, Volumes: []offer.Volume{{HostPath: "/srv/a/link"}}}}
	start := controllercore.Start{Key: "k", Template: controllercore.Template{Task: task}}

	verdict := in.authorize(t.Context(), controllercore.Authorize{Name: "db", Callers: []controllercore.Caller{{Name: "a"}}, Starts: []controllercore.Start{start}})
	require.Empty(t, verdict.Err)
	require.Equal(t, "/srv/a", verdict.Starts[0].Task.Task.Volumes[0].HostRoot)
}
