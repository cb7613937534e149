package master

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

func TestRestrictsSSOGroups(t *testing.T) {
	group := []string{"group:sso:a"}
	require.False(t, restrictsSSOGroups(nil))
	require.False(t, restrictsSSOGroups(&access.Policy{Rules: []access.Rule{{Principals: group}}, Admission: []access.Admission{{Principals: []string{"*"}}}}))
	require.True(t, restrictsSSOGroups(&access.Policy{Admission: []access.Admission{{Principals: group}}}))
	require.True(t, restrictsSSOGroups(&access.Policy{Limits: []access.Limit{{Principals: group}}}))
}
