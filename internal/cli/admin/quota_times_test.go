package admin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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

func TestQuota_ListIsNoRole(t *testing.T) {
	_, err := runAtEmptyMaster(t, newQuota(), "", "list")
	require.ErrorContains(t, err, "meros quota alone shows all roles")
}
