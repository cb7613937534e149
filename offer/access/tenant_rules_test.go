package access_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// callerUnder returns a caller of a policy that has an admin, further rules and further sections.
func callerUnder(t *testing.T, rules, sections string, name string, groups ...string) (context.Context, access.Terms) {
	table := compile(t, `{"rules": [{"principals": ["admin"], "grant": "admin"}`+rules+`]`+sections+`}`)
	ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), access.Principal{Name: name, Groups: groups}, "", "")
	terms, err := access.TermsOf(ctx)
	require.NoError(t, err)
	return ctx, terms
}

func TestDecide_PatternsCoverNoNeighbour(t *testing.T) {
	type o = access.Object
	for _, c := range []struct {
		list            string
		action          access.Action
		allowed, denied []o
	}{
		{`"secrets": ["a/", "t-*"]`, access.UseSecret, []o{{Name: "a"}, {Name: "a/db"}, {Name: "t-"}, {Name: "t-1"}}, []o{{}, {Name: "ab"}, {Name: "t"}, {Name: "a/.."}}},
		{`"objects": ["db/a", "kv/t-*"]`, access.WriteObject, []o{{Name: "db/a"}, {Name: "kv/t-1"}}, []o{{Name: "db/ab"}, {Name: "kv/a"}, {Name: "db/"}}},
		{`"objects": ["db/a"]`, access.UseService, []o{{FrameworkName: "db"}}, []o{{FrameworkName: "marathon"}, {FrameworkName: "chronos"}}},
		{`"jobs": ["a"]`, access.UseService, []o{{FrameworkName: "chronos"}, {FrameworkName: frameworknames.Batch}}, []o{{FrameworkName: "marathon"}}},
		{`"jobs": ["a"]`, access.KillTask, []o{{FrameworkName: frameworknames.Batch, Task: "a"}}, []o{{FrameworkName: "chronos", Task: "xx:1:0:a"}, {FrameworkName: "chronos", Task: "ct:a"}}},
		{`"objects": ["db/a"]`, access.ReadTask, []o{{FrameworkName: "db", Task: "db~a~0~1"}}, []o{{FrameworkName: "other", Task: "db~a~0~1"}, {FrameworkName: "db", Task: "db~a"}}},
		{`"apps": ["/"]`, access.WriteApp, []o{{}, {Name: "/any"}}, nil},
		{`"roles": ["*"]`, access.Subscribe, []o{{Role: "*"}}, []o{{Role: "a"}}},
		{`"users": [":own"]`, access.RunAs, nil, []o{{}, {User: "root"}}},
		{`"users": [":default", "web"]`, access.RunAs, []o{{}, {User: "web"}}, []o{{User: "root"}, {User: "~alice"}}},
	} {
		_, terms := callerUnder(t, `, {"principals": ["alice"], "grant": "tenant", `+c.list+`}`, "", "alice")
		for _, object := range c.allowed {
			require.True(t, terms.Allows(c.action, object), "%s: %+v", c.list, object)
		}
		for _, object := range c.denied {
			require.False(t, terms.Allows(c.action, object), "%s: %+v", c.list, object)
		}
	}
}

func TestParsePolicy_RefusesWhatWouldMisleadItsAuthor(t *testing.T) {
	const admin = `{"principals": ["root"], "grant": "admin"}`
	parse := func(text string) error {
		_, err := access.ParsePolicy([]byte(text))
		return err
	}
	for field, values := range map[string][]string{
		"users":           {"a*", "a b", ":other", " a", strings.Repeat("a", 256)},
		"frameworks":      {"id:", "name:a*", "other:a"},
		"secrets":         {"*a", "a/../b", "a b*"},
		"objects":         {"db", "/a", "db/", "db/a/b", "*/a", "DB/a"},
		"apps":            {"/a*/b"},
		"task_principals": {"A b"},
	} {
		for _, value := range values {
			err := parse(fmt.Sprintf(`{"rules": [%s, {"principals": ["a"], "grant": "tenant", %q: [%q]}]}`, admin, field, value))
			require.ErrorContains(t, err, "rule 2: "+field, value)
		}
	}
	for section, entries := range map[string][]string{
		"limits":    {`"rate": 0.009`, `"rate": 1000001`, `"rate": 1, "burst": -1`, `"rate": 1, "burst": 1000001`},
		"names":     {`"frameworks": []`, `"frameworks": ["a*b"]`},
		"caps":      {`"file_mib": 100000001`},
		"admission": {`"host_paths": ["/a*"]`, `"images": ["r.example/*/a"]`, `"limits": {"memory": 1}`, `"limit_ratio": 1000001`, `"service_ports": ["0"]`},
	} {
		for _, entry := range entries {
			require.ErrorContains(t, parse(fmt.Sprintf(`{"rules": [%s], %q: [{"principals": ["a"], %s}]}`, admin, section, entry)), "is not valid", entry)
		}
	}
	for _, group := range []string{access.GroupMaster, access.GroupTask} {
		require.ErrorContains(t, parse(`{"rules": [{"principals": ["group:`+group+`"], "grant": "admin"}]}`), "lock out every admin")
	}
	require.NoError(t, parse(`{"rules": [`+admin+`], "limits": [{"principals": ["a"], "rate": 0.01}, {"principals": ["b"], "rate": 1e6, "burst": 1000000}],
		"admission": [{"principals": ["a"], "limit_ratio": 1}, {"principals": ["b"], "limit_ratio": 1e6}], "caps": [{"principals": ["a"], "jobs": 100000000}]}`))
}

func TestTerms_TakeTheMostSpecificEntry(t *testing.T) {
	const caps = `, "caps": [{"principals": ["*"], "jobs": 1}, {"principals": ["group:a"], "jobs": 2}, {"principals": ["group:b", "group:a"], "jobs": 3},
		{"principals": ["alice"], "jobs": 4}]`
	for want, caller := range [][]string{{"m", access.GroupMaster}, {"bob", "c"}, {"bob", "b", "a"}, {"bob", "b"}, {"alice", "a"}} {
		_, terms := callerUnder(t, "", caps, caller[0], caller[1:]...)
		require.Equal(t, want, terms.Cap().Jobs, caller)
	}
	_, terms := callerUnder(t, "", caps+`, "mode": "audit"`, "alice")
	require.Zero(t, terms.Cap())
	require.False(t, terms.Capped())
}

func TestTerms_ChooseDefaultsThatTheCallerMayUse(t *testing.T) {
	const rules = `, {"principals": ["a"], "grant": "tenant", "users": [":own", "web"], "jobs": ["exact", "a-*"]},
		{"principals": ["a"], "actions": ["role.set"], "roles": ["other"]},
		{"principals": ["a"], "actions": ["framework.subscribe"], "roles": ["team"]},
		{"principals": ["b"], "actions": ["job.view"], "jobs": ["a-*"]},
		{"principals": ["b"], "grant": "tenant", "users": ["web", ":default"], "jobs": ["b-*"], "roles": ["team", "**"]}`
	defaults := func(name, job, sections string) []string {
		_, terms := callerUnder(t, rules, sections, name)
		return []string{terms.Role(access.WriteJob, job), terms.User(access.WriteJob, job), terms.JobPrefix()}
	}
	require.Equal(t, []string{"team", "web", "a-"}, defaults("a", "a-1", ""))
	require.Equal(t, []string{"", "", "a-"}, defaults("a", "b-1", ""))
	require.Equal(t, []string{"", "", "b-"}, defaults("b", "b-1", ""))
	require.Equal(t, []string{"", "", ""}, defaults("a", "a-1", `, "mode": "audit"`))
}

func TestCheckName_KeepsReservedNames(t *testing.T) {
	const names = `, "names": [{"principals": ["a"], "frameworks": ["db", "a-*"]}, {"principals": ["group:b"], "frameworks": ["db"]}]`
	for c, allowed := range map[[3]string]bool{{"a", "", "db"}: true, {"x", "b", "db"}: true, {"x", "", "db"}: false, {"x", "", "db2"}: true,
		{"x", "b", "a-1"}: false, {"x", access.GroupMaster, "db"}: true, {"x", "", "marathon"}: false} {
		ctx, terms := callerUnder(t, "", names, c[0], c[1])
		err := terms.CheckFramework(ctx, &offer.Framework{Name: c[2]})
		require.Equal(t, !allowed, errors.As(err, new(*access.Denial)), c)
	}
}

func TestAdmit_BoundsALimitByTheLowerRule(t *testing.T) {
	ctx, terms := callerUnder(t, "", `, "admission": [{"principals": ["*"], "limits": {"mem": 100}, "limit_ratio": 2}]`, "a")
	for c, allowed := range map[[2]int64]bool{{100, 100}: true, {101, 101}: false, {60, 101}: false, {10, 20}: true, {10, 21}: false} {
		task := &offer.Task{Resources: resource.Must(fmt.Sprint("mem:", c[0])), Limits: []offer.Limit{{Name: "mem", Amount: resource.Units(c[1])}}}
		require.Equal(t, allowed, terms.Admit(ctx, access.Object{}, task, nil) == nil, "request and limit: %v", c)
	}
	sharing := &offer.Executor{Default: true, Resources: resource.Must("gpu_shares:1")}
	require.ErrorContains(t, terms.Admit(ctx, access.Object{}, new(offer.Task), sharing), "share of a GPU")
}

func TestTenant_SeesAndEntersOnlyItsOwn(t *testing.T) {
	const rules = `, {"principals": ["a", "plain"], "grant": "tenant", "roles": ["a"], "users": ["web"], "apps": ["/a"], "jobs": ["a"]},
		{"principals": ["a"], "actions": ["task.exec"], "frameworks": ["` + access.OwnApps + `"]}`
	const instance = ".0a1b2c3d-0000-4000-8000-000000000001"
	ctx, _ := callerUnder(t, rules, "", "a")
	withoutRule, _ := callerUnder(t, rules, "", "plain")
	own := access.Object{FrameworkName: "marathon", Task: "a_web" + instance, User: "web"}
	enters := func(ctx context.Context, o access.Object) bool {
		allowed, _ := access.ExecsOwnApp(ctx, o, new(offer.Task))
		return allowed
	}
	require.True(t, enters(ctx, own))
	require.False(t, enters(withoutRule, own))
	require.False(t, enters(t.Context(), own))
	for _, o := range []access.Object{{FrameworkName: "marathon", Task: own.Task, User: "root"}, {FrameworkName: "marathon", Task: "b_web" + instance, User: "web"},
		{FrameworkName: frameworknames.Batch, Task: "/a", User: "web"}} {
		require.False(t, enters(ctx, o), o)
	}
	require.Equal(t, "/a/web", frameworknames.AppOfVolume("a_web"+instance))
	require.Empty(t, frameworknames.AppOfVolume("db~a"+instance))

	for c, seen := range map[[3]string]bool{{"marathon", "service", "/a"}: true, {"marathon", "deployment", "/a"}: true, {"marathon", "service", "/b"}: false,
		{"chronos", "job", "a"}: true, {frameworknames.Batch, "job", "a"}: true, {"chronos", "job", "b"}: false, {"chronos", "cluster", "a"}: false,
		{"marathon", "cluster", "/a"}: false, {"other", "job", "a"}: false, {"other", "service", "/a"}: false} {
		require.Equal(t, seen, visibility.Problem(ctx, &offer.Framework{Name: c[0]}, offer.Problem{Kind: c[1], Subject: c[2]}), c)
	}

	denial := access.Denial{Action: access.ReadTask, Object: visibility.OfFramework(offer.Framework{ID: "f-1", Name: "payroll", Principal: "bob"})}
	require.EqualError(t, &denial, `an anonymous caller is not allowed task.read on framework "f-1"`)
}

func TestVisibleResources_HideWhoseAReservationIs(t *testing.T) {
	const rules = `, {"principals": ["a"], "grant": "tenant", "roles": ["a"]}, {"principals": ["viewer"], "grant": "viewer"},
		{"principals": ["reserver"], "actions": ["role.reserve"], "roles": ["a"]}`
	all := resource.Must("cpus:1;disk(a):10")
	for i := range all {
		if all[i].Name == "disk" {
			all[i].Reservations[0].Principal = "owner"
			all[i].Volume = &resource.Volume{ID: "payroll"}
		}
	}
	for name, sees := range map[string]bool{"a": true, "viewer": true, "reserver": true, "b": false} {
		ctx, _ := callerUnder(t, rules, "", name)
		want := resource.Must("cpus:1;disk(a):10")
		if sees {
			want = all
		}
		require.Equal(t, want, visibility.Resources(ctx, all), name)
	}
}

func TestTerms_BoundTheServicesOfTenantsOnly(t *testing.T) {
	const rules = `, {"principals": ["*"], "grant": "tenant"}, {"principals": ["service"], "actions": ["access.review"]}`
	const sections = `, "caps": [{"principals": ["listed"], "service_names": 5}],
		"admission": [{"principals": ["listed"], "service_ports": ["80"], "service_access": "tenant"}]`
	type bounds struct {
		names, ownNames, jointApps, jointTasks, lowestPort int
		access                                             offer.ServiceAccess
	}
	boundsOf := func(name, mode string) bounds {
		_, terms := callerUnder(t, rules, sections+`, "mode": "`+mode+`"`, name)
		apps, tasks := terms.JointServiceNames()
		return bounds{terms.ServiceNames(), terms.OwnServiceNames(), apps, tasks, terms.LowestServicePort(), terms.ServiceAccess()}
	}
	require.Equal(t, bounds{names: 1000, ownNames: 1000, jointApps: 2000, jointTasks: 1500, lowestPort: 1024}, boundsOf("tenant", "enforce"))
	require.Equal(t, bounds{names: 5, ownNames: 5, access: offer.AccessTenant}, boundsOf("listed", "enforce"))
	require.Zero(t, boundsOf("service", "enforce").ownNames, "it publishes for others")
	require.Zero(t, boundsOf("admin", "enforce"))
	require.Zero(t, boundsOf("listed", "audit"))
}

func TestTerms_ListOnlyTheJobsThatTheCallerMayWrite(t *testing.T) {
	const rules = `, {"principals": ["a"], "grant": "tenant", "jobs": ["exact", "a-*"]},
		{"principals": ["*"], "actions": ["job.view"], "jobs": ["b-*", "exact"]}`
	for name, want := range map[string]string{"a": "a-* exact", "viewer": "", "admin": "*"} {
		_, terms := callerUnder(t, rules, "", name)
		require.Equal(t, want, strings.Join(terms.Jobs(), " "), name)
	}
}
