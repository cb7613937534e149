package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func TestAllowKind(t *testing.T) {
	p := access.Initial()
	changes := func(changed bool, err error) bool {
		require.NoError(t, err)
		return changed
	}
	require.True(t, changes(addTenantRules(p, "early", "early", nil)))
	require.True(t, changes(allowKind(p, "cache", []string{"cache"})))
	require.True(t, changes(addTenantRules(p, "late", "late", nil)))
	require.False(t, changes(allowKind(p, "cache", []string{"cache"})))
	require.False(t, changes(addTenantRules(p, "late", "late", nil)))
	_, err := allowKind(p, "late", []string{"late"})
	require.ErrorContains(t, err, "is the name of a tenant")
	_, err = addTenantRules(p, "cache", "cache", nil)
	require.ErrorContains(t, err, "is that of a controller")

	table, err := access.Compile(p)
	require.NoError(t, err)
	for tenant, other := range map[string]string{"early": "late", "late": "early"} {
		member, controller := access.Principal{Name: "m", Groups: []string{tenant}}, access.Principal{Name: "cache"}
		for owner, want := range map[string]bool{tenant: true, other: false} {
			task := visibility.OfTask(offer.Framework{Name: "cache"}, offer.TaskID("cache~"+owner+"-db~key~1"))
			require.Equal(t, want, table.Decide(member, access.ReadTask, task).Allowed)
			require.Equal(t, want, table.Decide(member, access.WriteObject, access.Object{Name: "cache/" + owner + "-db"}).Allowed)
		}
		require.True(t, table.Decide(member, access.UseService, access.Object{FrameworkName: "cache"}).Allowed)
		for _, action := range []access.Action{access.Subscribe, access.RunAs, access.UseSecret} {
			require.True(t, table.Decide(controller, action, access.Object{Role: tenant, User: tenant, Name: tenant + "/password"}).Allowed)
		}
		named, _ := table.MayName(member, "cache")
		require.False(t, named)
	}
}

func TestAllowKind_OfOneTenant(t *testing.T) {
	p := access.Initial()
	_, err := addTenantRules(p, "shop", "shop", nil)
	require.NoError(t, err)
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"marathon"}, Actions: []access.Action{access.UsePrincipal}, TaskPrincipals: []string{"robot"}})
	for _, want := range []bool{true, false} {
		changed, err := allowKind(p, "build", []string{"shop"})
		require.NoError(t, err)
		require.Equal(t, want, changed)
	}
	_, err = addTenantRules(p, "lab", "lab", nil)
	require.NoError(t, err)
	_, err = allowKind(p, "cache", []string{"cache"})
	require.NoError(t, err)
	for want, args := range map[string][]string{
		"belongs to the tenant shop": {"build", "lab"},
		"already has names or rules": {"cache", "shop"},
		"pass only --principal shop": {"new", "group:shop"},
		"pass only --principal lab":  {"new", "new", "lab"},
		"no app with that principal": {"new", "robot"},
	} {
		_, err := allowKind(p, args[0], args[1:])
		require.ErrorContains(t, err, want)
	}

	table, err := access.Compile(p)
	require.NoError(t, err)
	shop, lab := access.Principal{Name: "shop", Groups: []string{"shop"}}, access.Principal{Name: "lab", Groups: []string{"lab"}}
	require.Empty(t, table.BeyondTenant(shop))
	require.True(t, table.Decide(shop, access.WriteObject, access.Object{Name: "build/any"}).Allowed)
	require.False(t, table.Decide(lab, access.WriteObject, access.Object{Name: "build/lab-1"}).Allowed)
	for _, action := range []access.Action{access.Subscribe, access.RunAs, access.UseSecret} {
		require.False(t, table.Decide(shop, action, access.Object{Role: "lab", User: "lab", Name: "lab/password"}).Allowed)
	}
}
