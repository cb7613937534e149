package planner

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Release 14 reads these phrases in a demand's status. The scenarios
// show that the master sends them, and this test keeps -rewrite from accepting other words.
func TestStatus_KeepsThePhrasesThatReleasesMatch(t *testing.T) {
	for phrase, scenario := range map[string]string{
		": is number 1 in the queue and ":    "testdata/a_gang_is_granted_whole.txt",
		"it is behind tasks":                 "testdata/a_gang_is_granted_whole.txt",
		"which does not meet the constraint": "testdata/a_constraint_that_excludes_the_only_slave_is_named.txt",
		"no slave has the resource":          "testdata/a_resource_that_no_slave_has_is_named.txt",
		"more than the quota limit":          "testdata/an_infeasible_demand_holds_nothing.txt",
		"set aside for it":                   "testdata/a_hold_of_quota_room_is_followed_by_a_rest.txt",
		"is not among the framework's":       "../mastercore/testdata/a_bad_demand_is_refused_by_field.txt",
		": MaxDuration ":                     "../mastercore/testdata/a_bad_demand_is_refused_by_field.txt",
	} {
		text, err := os.ReadFile(scenario)
		require.NoError(t, err)
		assert.Contains(t, string(text), phrase, scenario)
	}

	assert.Contains(t, blockers{unlimited: "a", hasDefault: true}.advice(), "it is behind tasks")
}
