package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

func TestQuota_ParseTimeLimit(t *testing.T) {
	for text, want := range map[string]time.Duration{"90m": 90 * time.Minute, "24H": 24 * time.Hour, "None": 0} {
		got, err := parseTimeLimit("max-time", text, "1h0m0s", true)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	kept, err := parseTimeLimit("max-time", "", "1h0m0s", false)
	require.NoError(t, err)
	require.Equal(t, time.Hour, kept)
	for _, text := range []string{"", "60", "-1h", "1ms"} {
		_, err := parseTimeLimit("max-time", text, "", true)
		require.ErrorContains(t, err, "must be a duration", text)
	}
}

func TestRoles_SumAParentsUse(t *testing.T) {
	uses := func(name string, cpus float64) client.Role {
		return client.Role{Name: name, Allocated: client.Amounts{"cpus": cpus}}
	}
	roles := []client.Role{uses("org", 0.1), uses("org/a", 0.2), uses("org/a/b", 2), uses("organ", 8)}
	require.Equal(t, client.Amounts{"cpus": 2.3}, usedBelow(roles, "org"))
}
