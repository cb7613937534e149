package cmdutil

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestQuota_TimeLimitsInForce(t *testing.T) {
	roles := []client.Role{{Name: "org", DefaultTime: "1m0s", MaxTime: "1h0m0s"}, {Name: "org/a", DefaultTime: "2h0m0s"}, {Name: "org/b", MaxTime: "5m0s"}}
	for role, want := range map[string]string{
		"org":     "1m0s, 1h0m0s",
		"org/a":   "1h0m0s (from org), 1h0m0s (from org)",
		"org/b/x": "1m0s (from org), 5m0s (from org/b)",
		"organ":   "none, none",
	} {
		l := TimeLimitsOf(roles, role)
		require.Equal(t, want, l.Default.TextFor(role)+", "+l.Max.TextFor(role), role)
	}
}

func TestRoles_SumAParentsUse(t *testing.T) {
	uses := func(name string, cpus float64) client.Role {
		return client.Role{Name: name, Allocated: client.Amounts{"cpus": cpus}}
	}
	roles := []client.Role{uses("org", 0.1), uses("org/a", 0.2), uses("org/a/b", 2), uses("organ", 8)}
	require.Equal(t, client.Amounts{"cpus": 2.3}, UsedBelow(roles, "org"))
}
