package marathon_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// The console's dialog gets the number of instances that a rollback would leave from this plan.
func TestPlan_RollbackKeepingScale(t *testing.T) {
	s := openStrict(t)
	send := func(method, path, body string, into any) {
		t.Helper()
		status, _, answer := s.call(method, path, body)
		require.Less(t, status, 300, answer)
		require.NoError(t, json.Unmarshal([]byte(answer), into))
	}
	var first, latest, after struct{ Version string }
	send("PUT", "/v2/apps/web", `{"cmd":"old","instances":2}`, &first)
	send("PUT", "/v2/apps/web?force=true", `{"cmd":"new"}`, &latest)
	send("PUT", "/v2/apps/web?force=true", `{"instances":5}`, &latest)

	for keepScale, want := range map[bool]int{true: 5, false: 2} {
		var plan struct {
			Changes []struct {
				After struct {
					Cmd       string
					Instances int
				}
			}
		}
		send("POST", fmt.Sprint("/v2/plan/apps?force=true&keepScale=", keepScale), `[{"id":"/web","version":"`+first.Version+`"}]`, &plan)
		require.Len(t, plan.Changes, 1)
		require.Equal(t, "old", plan.Changes[0].After.Cmd)
		require.Equal(t, want, plan.Changes[0].After.Instances)
	}

	send("GET", "/v2/apps/web", "", &struct{ App any }{&after})
	require.Equal(t, latest, after, "a plan changes nothing")
}
