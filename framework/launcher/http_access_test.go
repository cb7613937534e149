package launcher

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// The master keeps gangs and budgets by framework, and all tenants are in the launcher's.
func TestConfine_GangsAndBudgetsAreTheTenantsOwn(t *testing.T) {
	task := Task{Task: offer.Task{ID: "x", Gang: "b-solve", Budget: offer.Budget{Name: "web"}}}
	require.NoError(t, confine(&task, "a"))
	require.Equal(t, "a/b-solve", task.Task.Gang)
	require.Equal(t, "a/web", task.Task.Budget.Name)
}

func TestAdmit_FunctionsOfAGroupStoreFilesAsTheTenant(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "jobs": ["a-*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: "a"}, "", "")
	member := Task{Task: offer.Task{ID: "a-1", Name: "a-work", Function: "a-work"}}
	require.NoError(t, (&api{l: l}).admitMember(httptest.NewRequestWithContext(ctx, "POST", "/", nil), &member, &Group{}))
	require.Equal(t, &offer.Files{Tenant: "a"}, member.Task.Files)
}

func TestAdmit_SharedVolumesAreTheTenantsOwn(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["root"], "grant": "admin"},
		{"principals": ["alice", "amy"], "grant": "tenant", "roles": ["a"], "users": ["*"], "jobs": ["*"]},
		{"principals": ["bob"], "grant": "tenant", "roles": ["b"], "users": ["*"], "jobs": ["*"]},
		{"principals": ["carol", "dave"], "grant": "tenant", "roles": ["*"], "users": ["*"], "jobs": ["*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)
	admitted := func(who, name string) string {
		ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: who}, "", "")
		task := Task{Task: offer.Task{ID: "x", Command: &offer.Command{Value: "true"}, Volumes: []offer.Volume{{Shared: name, ContainerPath: "c"}}}}
		require.NoError(t, (&api{l: l}).admitAlone(httptest.NewRequestWithContext(ctx, "POST", "/", nil), &task))
		return task.Task.Volumes[0].Shared
	}

	own := admitted("alice", "cache")
	require.NotEqual(t, own, admitted("bob", "cache"))
	require.NotEqual(t, own, admitted("bob", own))
	require.NotEqual(t, own, admitted("alice", "other"))
	require.Equal(t, own, admitted("amy", "cache"), "members share")
	require.Equal(t, own, admitted("alice", own), "a job that is read and submitted again keeps its volume")
	require.NotEqual(t, admitted("carol", "cache"), admitted("dave", "cache"), "the default role is no tenant")
	require.Equal(t, "cache", admitted("root", "cache"))
	require.NoError(t, offer.ValidateID("shared", admitted("alice", strings.Repeat("x", offer.MaxID))))
}

// admitting returns an API, and a request of a caller whose admission rule has these fields.
func admitting(t *testing.T, fields string) (*api, *http.Request) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["a"], "grant": "admin"}],
		"admission": [{"principals": ["a"], ` + fields + `}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: "a"}, "", "")
	return &api{l: l}, httptest.NewRequestWithContext(ctx, "POST", "/", nil)
}

func TestAdmit_GivesDiskIO(t *testing.T) {
	a, r := admitting(t, `"disk_io": {"bandwidth": 50}`)
	task := Task{Task: offer.Task{ID: "1", Command: &offer.Command{Value: "dd"}}}
	require.NoError(t, a.admitAlone(r, &task))
	require.Equal(t, offer.DiskIO{Bandwidth: 50}, task.Task.DiskIO)
}

func TestAdmit_GivesServiceAccess(t *testing.T) {
	a, r := admitting(t, `"service_access": "tenant"`)
	admitted := func(own offer.ServiceAccess) offer.ServiceAccess {
		task := Task{Task: offer.Task{ID: "1", Command: &offer.Command{Value: "serve"},
			Discovery: &offer.Discovery{Name: "notebook", Access: own, Ports: []offer.DiscoveryPort{{Number: 31000}}}}}
		require.NoError(t, a.admitAlone(r, &task))
		return task.Task.Discovery.Access
	}
	require.Equal(t, offer.AccessTenant, admitted(offer.AccessDefault))
	require.Equal(t, offer.AccessAnyone, admitted(offer.AccessAnyone))
}

func TestAdmit_GivesHostRoots(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": ["ann"], "jobs": ["a-*"]}],
		"admission": [{"principals": ["*"], "host_paths": ["/srv/a/*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)

	for caller, want := range map[string]string{"a": "/srv/a", "admin": "/"} {
		ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: caller}, "", "")
		task := Task{Task: offer.Task{ID: "a-1", Name: "a-x", Command: &offer.Command{Value: "ls"},
			Volumes: []offer.Volume{{ContainerPath: "d", HostPath: "/srv/a/link", HostRoot: "/"}}}}
		require.NoError(t, (&api{l: l}).admitAlone(httptest.NewRequestWithContext(ctx, "POST", "/", nil), &task))
		require.Equal(t, want, task.Task.Volumes[0].HostRoot, caller)
	}
}

func TestAdmitRun_ChecksTheStoredTask(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": ["ann"], "jobs": ["a-*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: "a"}, "", "")
	for _, c := range []struct{ role, user string }{{"a", ""}, {"", "ann"}, {"a", "old"}} {
		stored := Task{Role: c.role, Task: offer.Task{Name: "a-x", Command: &offer.Command{Value: "id", User: c.user}}}
		_, err := (&api{l: l}).admitRun(ctx, &stored)
		require.ErrorAs(t, err, new(*access.Denial), "%v", c)
		require.Equal(t, c.user, stored.Task.Command.User)
	}
}

func TestAdmitRun_ListsThePresentFunctions(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "users": [":default"], "jobs": ["a-*"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	l, err := New(Config{})
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: "a"}, "", "")

	stored := Task{Role: "a", Task: offer.Task{Name: "a-x", Function: "a-x"},
		Headers: map[string]string{"trace": "7", "meros-functions": "a-* pay"}}
	headers, err := (&api{l: l}).admitRun(ctx, &stored)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"trace": "7", "meros-tenant": "a", "meros-functions": "a-*"}, headers)
}
