package access_test

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const twoTenants = `{"rules": [
	{"principals": ["admin"], "grant": "admin"},
	{"principals": ["a"], "grant": "tenant", "roles": ["a", "a2"], "apps": ["/a", "/a2"], "jobs": ["a-*"], "secrets": ["a"]},
	{"principals": ["b"], "grant": "tenant", "roles": ["b"], "apps": ["/b"], "jobs": ["b-*"], "secrets": ["b"]},
	{"principals": ["roleless"], "grant": "tenant", "apps": ["/c"]},
	{"principals": ["a", "service"], "actions": ["access.review"]}],
"names": [{"principals": ["a"], "frameworks": ["A-*"]}],
"admission": [
	{"principals": ["*"], "host_paths": [], "images": ["r.example/b", "docker.io/library/nginx"], "networks": ["Bridge"],
		"limits": {"cpus": 2, "mem": 1024, "gpus": 0}, "limit_ratio": 2, "endless": false},
	{"principals": ["a"], "host_paths": ["/srv/a", "/data/*:ro"], "images": ["r.example", ":none"], "runners": ["wasm"]}],
"caps": [{"principals": ["b"], "streams": 3}]}`

// termsOf returns a caller's context and terms, as a server has them that asks a master.
func termsOf(t *testing.T, mode access.Mode, name string) (context.Context, access.Terms) {
	policy, err := access.ParsePolicy([]byte(twoTenants))
	require.NoError(t, err)
	policy.Mode = mode
	whole, err := access.Compile(policy)
	require.NoError(t, err)
	p := access.Principal{Name: name, Groups: []string{access.GroupFramework}}
	part, err := access.Compile(whole.For(p))
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: part}).Context(t.Context(), p, "", "")
	terms, err := access.TermsOf(ctx)
	require.NoError(t, err)
	return ctx, terms
}

// A fieldRow says what keeps tenants apart in one field of a task: an edit that Admit allows tenant a
// and denies b, or else the reason why it need not look.
type fieldRow struct {
	edit func(*offer.Task)
	why  string
}

func fieldRows() map[string]fieldRow {
	image := &offer.Image{Reference: "r.example/b/x:1"}
	executor := func(edit func(*offer.Executor)) fieldRow {
		return fieldRow{edit: func(t *offer.Task) {
			e := &offer.Executor{Command: &offer.Command{}, Image: image, Network: offer.NetworkBridge}
			edit(e)
			*t = offer.Task{Executor: e}
		}}
	}
	foreign, mount, file := &offer.Image{Reference: "r.example/a/x"}, []offer.Volume{{HostPath: "/srv/a"}}, []offer.URI{{Value: "file:///data/x"}}
	rows := map[string]fieldRow{
		"Task.Resources":     {edit: func(t *offer.Task) { t.Resources = resource.Must("cpus:1;gpus:1") }},
		"Task.Limits":        {edit: func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "mem", Amount: offer.NoLimit}} }},
		"Task.Image":         {edit: func(t *offer.Task) { t.Image = foreign }},
		"Task.Function":      {edit: func(t *offer.Task) { t.Command, t.Image, t.Function = nil, nil, "f" }},
		"Task.Network":       {edit: func(t *offer.Task) { t.Network = offer.NetworkHost }},
		"Task.Secrets":       {edit: func(t *offer.Task) { t.Secrets = []offer.SecretRef{{Name: "a/db"}} }},
		"Task.Endless":       {edit: func(t *offer.Task) { t.Endless = true }},
		"Task.Runner":        {edit: func(t *offer.Task) { t.Runner = "wasm" }},
		"Volume.HostPath":    {edit: func(t *offer.Task) { t.Volumes = mount }},
		"Command.URIs":       {edit: func(t *offer.Task) { t.Command.URIs = file }},
		"Executor.Command":   executor(func(e *offer.Executor) { e.Command.URIs = file }),
		"Executor.Function":  executor(func(e *offer.Executor) { e.Command, e.Image, e.Function = nil, nil, "f" }),
		"Executor.Image":     executor(func(e *offer.Executor) { e.Image = foreign }),
		"Executor.Network":   executor(func(e *offer.Executor) { e.Network = offer.NetworkHost }),
		"Executor.Volumes":   executor(func(e *offer.Executor) { e.Volumes = mount }),
		"Executor.Resources": executor(func(e *offer.Executor) { e.Resources = resource.Must("cpus:3") }),
	}
	for why, fields := range map[string][]string{
		"has rows of its own":                      {"Task.Command", "Task.Executor", "Task.Volumes", "Volume.ReadOnly", "Executor.Default"},
		"see TestAdmit_DiskIO":                     {"Task.DiskIO"},
		"see TestTaskPrincipals":                   {"Task.Principal"},
		"host_paths replace it":                    {"Volume.HostRoot"},
		"references are signed":                    {"Task.Files"},
		"task.run decides":                         {"Command.User"},
		"must be in the offer":                     {"Task.SlaveID", "Task.Ports"},
		"counts only within its role":              {"Task.Priority", "Volume.Persistent"},
		"counts only within its framework":         {"Task.ID", "Task.Gang", "Task.ShareCgroups", "Volume.Shared", "Executor.ID"},
		"delays preemption and drains only so far": {"Task.Budget", "Task.Kill", "Executor.ShutdownGrace"},
		"decides how the task is listed":           {"Task.Name", "Task.Labels", "Task.Discovery", "Executor.Name", "Executor.Labels"},
		"the slave bounds it":                      {"Task.Streams", "Task.Rlimits", "Task.ShmSize", "Task.StopSignal"},
		"affects only its own container": {"Task.Data", "Task.MaxCompletion", "Task.Check", "Task.Health", "Task.Lease", "Task.Hostname",
			"Task.WorkingDir", "Task.Resolver", "Task.Warning", "Command.Value", "Command.Shell", "Command.Arguments", "Command.Environment",
			"Command.SecretVariables", "Volume.ContainerPath", "Volume.SandboxPath", "Volume.Secret", "Volume.Owner", "Volume.Mode",
			"Executor.Data", "Executor.EndWithLateTask", "Executor.Hostname", "Executor.IdleTimeout"},
	} {
		for _, field := range fields {
			rows[field] = fieldRow{why: why}
		}
	}
	return rows
}

func admit(t *testing.T, mode access.Mode, who string, edit func(*offer.Task)) error {
	task := &offer.Task{Command: &offer.Command{}, Resources: resource.Must("cpus:1;mem:32"), Image: &offer.Image{Reference: "r.example/b/x:1"},
		Network: offer.NetworkBridge}
	edit(task)
	ctx, terms := termsOf(t, mode, who)
	return terms.Admit(ctx, access.Object{}, task, nil)
}

func TestAdmit_EveryTaskField(t *testing.T) {
	require.NoError(t, admit(t, access.Enforce, "b", func(*offer.Task) {}))
	rows := fieldRows()
	for _, kind := range []reflect.Type{reflect.TypeFor[offer.Task](), reflect.TypeFor[offer.Executor](), reflect.TypeFor[offer.Command](), reflect.TypeFor[offer.Volume]()} {
		for i := range kind.NumField() {
			name := kind.Name() + "." + kind.Field(i).Name
			row, ok := rows[name]
			if !ok {
				t.Errorf("%s has no row in fieldRows: check it in Terms.Admit, or say why one tenant cannot harm another with it", name)
			}
			if row.edit != nil {
				require.NoError(t, admit(t, access.Enforce, "a", row.edit), name)
				require.ErrorAs(t, admit(t, access.Enforce, "b", row.edit), new(*access.Denial), name)
				require.NoError(t, admit(t, access.AuditOnly, "b", row.edit), name)
			}
		}
	}
}

func TestAdmit_Runners(t *testing.T) {
	named := func(name string) func(*offer.Task) { return func(t *offer.Task) { t.Runner = name } }
	require.ErrorContains(t, admit(t, access.Enforce, "a", named("shell")), `refuse the runner "shell" (allowed: runners ["wasm"])`)
	require.NoError(t, admit(t, access.Enforce, "admin", named("shell")))
	require.NoError(t, admit(t, access.Enforce, "service", named("shell")), "it has checked its users")
	_, err := access.ParsePolicy([]byte(strings.Replace(twoTenants, `"wasm"`, `"Wasm"`, 1)))
	require.ErrorContains(t, err, "runners")
}

func TestAdmit_Boundaries(t *testing.T) {
	check := func(who string, allowed bool, what any, edit func(*offer.Task)) {
		t.Helper()
		require.Equal(t, allowed, admit(t, access.Enforce, who, edit) == nil, "%s: %v", who, what)
	}
	for name, allowed := range map[string]bool{"nginx": true, "nginx:1": true, "docker.io/library/nginx@sha256:0": true, "nginx-evil": false,
		"r.example/b": true, "r.example/bb": false, "r.example/b/../a": false, "layout:/r.example/b": false} {
		check("b", allowed, name, func(t *offer.Task) { t.Image.Reference = name })
	}
	for _, name := range []string{"r.example:5000/x", "r.example.evil/x"} {
		check("a", false, name, func(t *offer.Task) { t.Image.Reference = name })
	}
	for _, c := range []struct {
		path              string
		readOnly, allowed bool
	}{{"/srv/a", true, true}, {"/srv/a/link", false, false}, {"/srv/ab", false, false}, {"/data", true, true}, {"/data/x", true, true},
		{"/data/x", false, false}, {"/database", true, false}, {"/data/../etc", true, false}} {
		check("a", c.allowed, c, func(t *offer.Task) { t.Volumes = []offer.Volume{{HostPath: c.path, ReadOnly: c.readOnly}} })
	}
	for uri, allowed := range map[string]bool{"https://example.org/etc": true, "FILE:///etc/passwd": false, "file:///data/%2e%2e/etc": false} {
		check("a", allowed, uri, func(t *offer.Task) { t.Command.URIs = []offer.URI{{Value: uri}} })
	}
	for mem, allowed := range map[int64]bool{64: true, 65: false} {
		check("b", allowed, mem, func(t *offer.Task) { t.Limits = []offer.Limit{{Name: "mem", Amount: resource.Units(mem)}} })
	}
}

func TestTerms_Role(t *testing.T) {
	for _, c := range [][3]string{{"a", "/a/web", "a"}, {"a", "/a2/web", "a2"}, {"b", "/b", "b"}, {"roleless", "/c/x", ""}, {"admin", "/a/web", ""}} {
		_, terms := termsOf(t, access.Enforce, c[0])
		require.Equal(t, c[2], terms.Role(access.WriteApp, c[1]), c)
	}
	_, terms := termsOf(t, access.AuditOnly, "a")
	require.Empty(t, terms.Role(access.WriteJob, "a-1"))
}

func TestTable_NamesAndSharedTasks(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(twoTenants))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	for c, want := range map[[2]string]bool{{"a", "a-1"}: true, {"b", "a-1"}: false, {"admin", "a-1"}: false, {"b", "my-marathon"}: true,
		{"b", "Marathon "}: false, {"a", "chronos"}: false, {"service", "chronos"}: true, {"marathon", "marathon"}: true} {
		allowed, _ := table.MayName(access.Principal{Name: c[0]}, c[1])
		require.Equal(t, want, allowed, c)
	}
	const id = "0a1b2c3d-0000-4000-8000-000000000001"
	for c, want := range map[[2]string]bool{{"marathon", "a_web." + id}: true, {"marathon", "a_pod." + id + ".side.2"}: true,
		{"marathon", "b_web." + id}: false, {"marathon", "a." + id + "_web." + id}: false, {"marathon", "a_web"}: false,
		{"chronos", "ct:1:0:a-1"}: true, {"chronos", "ct:1:0:b-1"}: false, {"other", "a_web." + id}: false} {
		o := visibility.OfTask(offer.Framework{Name: c[0], Principal: "service"}, offer.TaskID(c[1]))
		require.Equal(t, want, table.Decide(access.Principal{Name: "a"}, access.ReadTask, o).Allowed, c)
		require.Equal(t, want, table.Decide(access.Principal{Name: "a"}, access.KillTask, o).Allowed, c)
		require.False(t, table.Decide(access.Principal{Name: "a"}, access.ExecTask, o).Allowed, c)
	}
}

func TestSlots_LeaveRoomForOthers(t *testing.T) {
	var slots callerslots.Counter
	fill := func(who string) (releases []func()) {
		ctx, _ := termsOf(t, access.Enforce, who)
		for {
			release, err := slots.Take(ctx, "streams", 32)
			if err != nil {
				require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonLimitReached})
				return releases
			}
			releases = append(releases, release)
		}
	}
	first := fill("a")
	require.Equal(t, []int{8, 3, 8, 8, 1, 4}, []int{len(first), len(fill("b")), len(fill("c")), len(fill("d")), len(fill("e")), len(fill("admin"))})
	for _, release := range first {
		release()
	}
	require.Len(t, fill("a"), 4)
}

// However many members a tenant has, they leave a whole share for the next tenant.
func TestSlots_MembersShareTheirTenantsLimit(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [
		{"principals": ["group:admin"], "grant": "admin"},
		{"principals": ["group:a", "group:sso:a", "group:lifted"], "grant": "tenant", "roles": ["a"]},
		{"principals": ["group:b"], "grant": "tenant", "roles": ["b"]},
		{"principals": ["group:c"], "grant": "tenant", "roles": ["c"]}],
		"caps": [{"principals": ["group:lifted"], "streams": 25}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)

	slots := &callerslots.Counter{PerTenant: true}
	var releases []func()
	fill := func(group string) int {
		before := slots.Len()
		for member := range 8 {
			p := access.Principal{Name: fmt.Sprint(group, member), Groups: []string{group}}
			ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), p, "", "")
			for range 256 {
				if release, err := slots.Take(ctx, "tunnels", 256); err == nil {
					releases = append(releases, release)
				}
			}
		}
		return slots.Len() - before
	}
	require.Equal(t, []int{112, 0, 64, 48, 32}, []int{fill("a"), fill("sso:a"), fill("b"), fill("c"), fill("admin")})
	for _, release := range releases {
		release()
	}
	require.Equal(t, []int{112, 112}, []int{fill("a"), fill("lifted")})

	slots = &callerslots.Counter{}
	require.Equal(t, 224, fill("a"), "without PerTenant only each member is capped, as in release 4")
}

func TestParsePolicy_BadTerms(t *testing.T) {
	for section, want := range map[string]string{
		`"admission":[{"principals":["a"],"images":["nginx"]}]`:       "docker.io/library/nginx",
		`"admission":[{"principals":["a"],"host_paths":["srv"]}]`:     `admission 1: host_paths "srv"`,
		`"admission":[{"principals":["a"],"host_paths":["/a/../b"]}]`: "an absolute path",
		`"admission":[{"principals":["a"],"networks":["overlay"]}]`:   "host, bridge, none",
		`"admission":[{"principals":["a"],"limit_ratio":0.5}]`:        "limit_ratio",
		`"admission":[{"principals":["a"],"limits":{"Mem":1}}]`:       "in lower case",
		`"admission":[{"networks":[]}]`:                               "admission 1: principals",
		`"names":[{"principals":["a"],"frameworks":["*"]}]`:           "names 1: frameworks",
		`"caps":[{"principals":["a"],"apps":-1}]`:                     `caps 1: apps "-1"`,
	} {
		_, err := access.ParsePolicy([]byte(`{"rules":[{"principals":["x"],"grant":"admin"}],` + section + `}`))
		require.ErrorContains(t, err, want)
	}
}

func TestAdmit_DiskIO(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"}],
		"admission": [{"principals": ["b"], "disk_io": {"bandwidth": 50, "iops": 500}}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: "b"}, "", "")
	terms, err := access.TermsOf(ctx)
	require.NoError(t, err)
	admit := func(bandwidth, iops int, group *offer.Executor) error {
		return terms.Admit(ctx, access.Object{}, &offer.Task{DiskIO: offer.DiskIO{Bandwidth: bandwidth, IOPS: iops}}, group)
	}
	require.NoError(t, admit(50, 2, nil))
	require.ErrorContains(t, admit(51, 2, nil), "disk bandwidth 51 (allowed: at most 50)")
	require.ErrorContains(t, admit(50, 0, nil), "--disk-iops")
	require.ErrorContains(t, admit(50, 2, &offer.Executor{}), "custom executor")
	warm := offer.Task{Executor: &offer.Executor{}, DiskIO: terms.DiskIO(offer.DiskIO{})}
	require.ErrorContains(t, terms.Admit(ctx, access.Object{}, &warm, nil), "warm worker")
	require.Equal(t, offer.DiskIO{Bandwidth: 51, IOPS: 500}, terms.DiskIO(offer.DiskIO{Bandwidth: 51}))
	require.Zero(t, access.Terms{}.DiskIO(offer.DiskIO{}))

	policy.Admission[0].DiskIO.IOPS = -1
	require.ErrorContains(t, policy.Validate(), "disk_io")
}

func TestAdmit_GPUSharesNeedARule(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"}],
		"admission": [{"principals": ["named"], "limits": {"gpu_shares": 1}}, {"principals": ["other"], "limits": {"gpus": 1}}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	for name, allowed := range map[string]bool{"admin": true, "named": true, "other": false, "without-a-rule": false} {
		ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: name}, "", "")
		terms, err := access.TermsOf(ctx)
		require.NoError(t, err)
		err = terms.Admit(ctx, access.Object{}, &offer.Task{Resources: resource.Must("gpu_shares:1")}, nil)
		require.Equal(t, allowed, err == nil, "%s: %v", name, err)
	}
}
