package allocator_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// planningCluster has one slave of 10 cpus, and a framework named after each role.
func planningCluster(t *testing.T, cfg allocator.Config, roles ...string) (a *allocator.Hierarchical, apply func(allocator.Event)) {
	a = allocator.New(cfg)
	apply = func(ev allocator.Event) {
		require.NoError(t, a.Apply(time.Unix(1, 0), ev))
		require.NoError(t, a.Check())
	}
	apply(allocator.SlaveAdded{Slave: offer.Slave{ID: "s", Resources: resource.Must("cpus:10")}})
	for _, role := range roles {
		apply(allocator.FrameworkAdded{Framework: offer.Framework{ID: offer.FrameworkID(role), Name: role, Roles: []string{role}}})
		a.SetWaiting(clientIn(role), &allocator.Waiting{})
	}
	return a, apply
}

func clientIn(role string) allocator.Client {
	return allocator.Client{Framework: offer.FrameworkID(role), Role: role}
}

func cpusFor(role, amount string) allocator.Allotment {
	return allocator.Allotment{Framework: offer.FrameworkID(role), Role: role, Slave: "s", Resources: resource.Must("cpus:" + amount)}
}

func queuedRoles(a *allocator.Hierarchical) (roles []string) {
	for c := range a.Queue {
		roles = append(roles, c.Role)
	}
	return roles
}

func TestQueueFollowsSharesWeightsAndGuarantees(t *testing.T) {
	a, apply := planningCluster(t, allocator.Config{}, "a/x", "a/y", "b")
	a.Grant(cpusFor("a/x", "3"))
	a.Grant(cpusFor("b", "2"))
	require.Equal(t, []string{"b", "a/y", "a/x"}, queuedRoles(a))
	require.InDelta(t, 0.25, a.Usage("a/x").FairShare, 1e-9)
	require.True(t, a.HasShare(clientIn("a/x")))
	require.False(t, a.HasShare(clientIn("b")))

	apply(allocator.RoleSet{Role: "a", Weight: 2000})
	require.Equal(t, []string{"a/y", "a/x", "b"}, queuedRoles(a))

	apply(allocator.RoleSet{Role: "b", Guarantee: resource.Must("cpus:6").Quantities()})
	require.Equal(t, []string{"b", "a/y", "a/x"}, queuedRoles(a))
	require.Equal(t, allocator.Room{Limit: allocator.Unlimited, Headroom: resource.Units(1)}, a.Room("a/x", "cpus"))

	a.SetWaiting(clientIn("b"), nil)
	apply(allocator.FrameworkRemoved{Framework: "a/y"})
	require.Equal(t, []string{"a/x"}, queuedRoles(a))
}

func TestRestrictAndRunAhead(t *testing.T) {
	a, apply := planningCluster(t, allocator.Config{}, "poor", "rich")
	now := time.Unix(1, 0)
	a.Grant(cpusFor("rich", "4"))
	require.False(t, a.Ahead(clientIn("poor")))
	require.Empty(t, a.RunAhead(now, clientIn("poor"), "s", nil))

	a.Restrict("s", resource.Must("cpus:1"))
	require.Equal(t, []allocator.Allotment{cpusFor("poor", "1")}, a.RunAhead(now, clientIn("rich"), "s", nil))
	require.Empty(t, a.Run(now, nil), "the restriction is used up")
	require.True(t, a.Wanted(cpusFor("poor", "1")))
	apply(allocator.Suppressed{Framework: "rich"})
	require.False(t, a.Wanted(cpusFor("poor", "1")))

	a.Unrestrict("s")
	require.Equal(t, []allocator.Allotment{cpusFor("poor", "5")}, a.Run(now, nil))
}

type mostFirst struct{}

func (mostFirst) Rank(c allocator.Contender) float64 { return -c.Share }

func TestOrderAppliesToOffersAndDemands(t *testing.T) {
	a, _ := planningCluster(t, allocator.Config{Order: mostFirst{}}, "poor", "rich")
	a.Grant(cpusFor("poor", "1"))
	a.Grant(cpusFor("rich", "4"))
	require.Equal(t, []string{"rich", "poor"}, queuedRoles(a))
	require.Equal(t, []allocator.Allotment{cpusFor("rich", "5")}, a.Run(time.Unix(1, 0), nil))
	require.NoError(t, a.Check())
}

func TestSetKept_CountsInTheOrderOnly(t *testing.T) {
	a, apply := planningCluster(t, allocator.Config{}, "a/x", "a/y", "b")
	a.Grant(cpusFor("b", "2"))
	a.SetKept(clientIn("a/x"), resource.Must("cpus:3").Quantities())
	require.NoError(t, a.Check())
	require.Equal(t, []string{"b", "a/y", "a/x"}, queuedRoles(a))
	require.Empty(t, a.Usage("a").Held)
	require.Empty(t, a.Usage("a").Consumed)

	apply(allocator.FrameworkRemoved{Framework: "a/x"})
	require.Equal(t, []string{"a/y", "b"}, queuedRoles(a))
}

func TestTied_NeedsEqualSharesAndGuarantees(t *testing.T) {
	a, apply := planningCluster(t, allocator.Config{}, "a/x", "a/y", "b", "c")
	require.True(t, a.Tied("a/y", "b"))
	a.Grant(cpusFor("a/x", "1"))
	require.False(t, a.Tied("a/y", "b"), "a new role below a tenant's own gains nothing")

	require.True(t, a.Tied("b", "c"))
	apply(allocator.RoleSet{Role: "c", Guarantee: resource.Must("cpus:1").Quantities()})
	require.False(t, a.Tied("b", "c"))
}
