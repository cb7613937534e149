package admin

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/offer/access"
)

func policyWithTenants(t *testing.T, names ...string) *access.Policy {
	p := access.Initial()
	_, err := allowKind(p, "cache", []string{"cache"})
	require.NoError(t, err)
	for _, name := range names {
		_, err := addTenantRules(p, name, name, nil)
		require.NoError(t, err)
	}
	return p
}

func TestTenantRules_RemovalUndoesAddition(t *testing.T) {
	p := policyWithTenants(t, "a", "aa")
	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return isMemberRule(r, "a") })
	require.True(t, tenantsOf(p)[0].Removing, "a second run finds it")
	require.False(t, tenantsOf(p)[1].Removing)

	kept := *p
	kept.Rules = slices.Clone(p.Rules)
	_, err := addTenantRules(&kept, "a", "a", nil)
	require.NoError(t, err)
	require.ElementsMatch(t, policyWithTenants(t, "a", "aa").Rules, kept.Rules)

	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return isTenantRule(r, "a") })
	require.Equal(t, policyWithTenants(t, "aa"), p)
}

func TestTenantScope(t *testing.T) {
	p := policyWithTenants(t, "a", "aa")
	p.Rules[ruleNamed(p, "tenant a")].Apps = []string{"/legacy"}
	p.Rules[ruleNamed(p, "tenant a")].Jobs = []string{"a-*", "shared"}
	require.NoError(t, giveKind(p, "build", "aa"))
	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return r.Name == "objects of cache for a" })
	scope, err := scopeOf(p, "a")
	require.NoError(t, err)
	for item, want := range map[work.Item]bool{
		{Kind: "app", Name: "/a/web"}:           true,
		{Kind: "pod", Name: "/legacy/web"}:      true,
		{Kind: "app", Name: "/aa/web"}:          false,
		{Kind: "job", Name: "a-x"}:              true,
		{Kind: "job", Name: "aa-x"}:             false,
		{Kind: "batch", Name: "x", Role: "a/b"}: true,
		{Kind: "batch", Name: "x", Role: "*"}:   false,
		{Kind: "object", Name: "cache/a-x"}:     true,
		{Kind: "object", Name: "cache/aa-x"}:    false,
		{Kind: "object", Name: "build/a-suite"}: false,

		{Kind: "batch", Name: "a-1", Launcher: frameworknames.Batch}:      true,
		{Kind: "batch", Name: "a-1", JobName: "shared", Launcher: "work"}: false,
		{Kind: "schedule", Name: "x", Role: "a"}:                          true,
		{Kind: "schedule", Name: "shared", JobName: "shared"}:             true,
		{Kind: "schedule", Name: "shared", JobName: "shared", Role: "aa"}: false,
		{Kind: "pause", Name: "a-x", JobName: "a-x"}:                      true,
		{Kind: "pause", Name: "shared", JobName: "shared"}:                false,
	} {
		_, owned := scope.remedy(item)
		assert.Equal(t, want, owned, "%v", item)
	}
	assert.True(t, scope.isPrivate([]string{"aa", "aa/ci"}))
	assert.False(t, scope.isPrivate([]string{"aa", "a"}))
}

func TestTenantRules_UnfinishedRemovalWithAFurtherRole(t *testing.T) {
	p := policyWithTenants(t, "a")
	p.Rules[ruleNamed(p, "services for a")].Roles = []string{"a", "legacy"}
	p.Rules = slices.DeleteFunc(p.Rules, func(r access.Rule) bool { return isMemberRule(r, "a") })
	require.Len(t, tenantsOf(p), 1)
	scope, err := scopeOf(p, "a")
	require.NoError(t, err)
	require.True(t, scope.hasRole("legacy"))
}

func TestTenantScope_HasTheDataOfItsAppsInAnyRole(t *testing.T) {
	scope, err := scopeOf(policyWithTenants(t, "a", "aa"), "a")
	require.NoError(t, err)
	for owner, want := range map[work.Item]bool{
		{Kind: "app", Name: "/a/g/db", Role: "marathon"}:   true,
		{Kind: "app", Name: "/aa/db", Role: "marathon"}:    false,
		{Kind: "object", Name: "cache/a-x", Role: "cache"}: true,
		{Kind: "object", Role: "a"}:                        true,
		{Kind: "object", Role: "aa"}:                       false,
	} {
		assert.Equal(t, want, scope.hasDataOf(owner), "%v", owner)
	}
}
