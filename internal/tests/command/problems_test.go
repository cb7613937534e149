//go:build integration

package command

import (
	"encoding/json"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

func TestStatusCheck(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	await := func(exit int, pattern string, flags ...string) (out string) {
		t.Helper()
		testenv.Eventually(t, pattern, func() bool {
			var code int
			out, _, code = runMeros(t, c.args("status", flags...)...)
			return code == exit && regexp.MustCompile(pattern).MatchString(out)
		})
		return out
	}
	await(0, `Problems: +none\n`, "--check")
	await(2, `^$`, "--check", "web")

	first := c.leader()
	c.masters[first].kill()
	await(1, `(?s)Problems: +master `+first+` does not answer .*\[master-unreachable, warning, \d+s\]\n +Check .*Notices: .*leader-changed`, "--check")
	var status struct {
		Problems []string
		Details  []client.ClusterProblem `json:"problem_details"`
	}
	require.NoError(t, json.Unmarshal([]byte(await(0, "master-unreachable", "--json")), &status))
	require.Equal(t, status.Details[0].String(), status.Problems[0])
	require.Less(t, len(status.Problems), len(status.Details), "an election is no present problem")

	second := c.leader()
	c.masters[second].kill()
	await(1, `(?s)^Problems: +cluster \S+ has no leader.*master `+second+` does not answer`)
	for address := range c.masters {
		if address != first && address != second {
			_, page := web{url: "http://" + address}.call("GET", "/ui/", "")
			require.Contains(t, page, "Master "+second+" does not answer")
		}
	}
}
