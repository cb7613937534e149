//go:build integration

package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestQuota_ChildRunsUnderItsParentsTimeLimits(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	testenv.Eventually(t, "a master leads", func() bool {
		_, _, code := runMeros(t, c.args("quota", "org", "--default-time", "1s", "--max-time", "1h")...)
		return code == 0
	})
	_, errs, code := runMeros(t, c.args("quota", "org/a", "--max-time", "2h")...)
	require.Zero(t, code, errs)
	testenv.Eventually(t, "the inherited limits are shown", func() bool {
		out, _, _ := runMeros(t, c.args("quota", "org/a")...)
		return strings.Contains(out, "1s (from org)") && strings.Contains(out, "1h0m0s (from org)")
	})
	_, errs, code = runMeros(t, c.args("run", "--role", "org/a", "--mem", "32", "--", "sleep", "1000")...)
	require.NotZero(t, code)
	require.Contains(t, errs, "REASON_MAX_COMPLETION_TIME_REACHED")
	_, errs, code = runMeros(t, c.args("run", "--role", "org/a", "--mem", "32", "--max-time", "90m", "--", "true")...)
	require.NotZero(t, code)
	require.Contains(t, errs, `maximum time limit of role "org"`)

	// The time for fetching must not take it over the maximum. It reaches the slave, which refuses the file.
	_, errs, _ = runMeros(t, c.args("run", "--role", "org/a", "--mem", "32", "--max-time", "55m", "--uri", "file://"+t.TempDir()+"/none", "--", "true")...)
	require.Contains(t, errs, "this slave allows no file URIs")
}
