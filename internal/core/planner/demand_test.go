package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// rolesWithoutLimits answers all that validate asks of a cluster.
type rolesWithoutLimits struct{ Cluster }

func (rolesWithoutLimits) Role(string) (r Role) { return r }

func TestDemands_AreBoundedForAPrincipal(t *testing.T) {
	p := New(Config{Cluster: rolesWithoutLimits{}})
	refusal := func(principal string) string {
		f := &offer.Framework{Roles: []string{"*"}}
		return p.validate(f, &owner{principal: principal}, &offer.Demand{ID: "d"}, false).Message
	}
	full := &owner{principal: "team"}
	p.countBytes(full, maxPrincipalBytes)
	p.countBytes(&owner{}, maxPrincipalBytes)
	require.Contains(t, refusal("team"), "the demands of principal")
	require.NotContains(t, refusal("other"), "principal")
	require.NotContains(t, refusal(""), "principal")

	p.countBytes(full, -maxPrincipalBytes)
	require.NotContains(t, refusal("team"), "principal")
	require.NotContains(t, p.bytesOf, "team")
}
