package marathon_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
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

func TestPlan_ListsUnknownFields(t *testing.T) {
	const apps = `[{"id":"a","cmd":"x","comment":"passes"}, {"id":"b","cmd":"x","instances":1,"instance":2,"zebra":3}]`
	status, _, answer := openStrict(t).call("POST", "/v2/plan/apps?force=true", apps)
	require.Equal(t, 200, status, answer)

	var plan struct{ UnknownFields []spec.UnknownField }
	require.NoError(t, json.Unmarshal([]byte(answer), &plan))
	require.Equal(t, []spec.UnknownField{{Path: "/1/instance", Meant: "instances"}, {Path: "/1/zebra"}}, plan.UnknownFields)
}

func TestPlan_GivesAReasonForAListThatIsTooLarge(t *testing.T) {
	s := openStrict(t)
	command := func(bytes int) string { return `"cmd":"` + strings.Repeat("x", bytes) + `"` }
	for _, tc := range []struct {
		apps   int
		fields string
		want   offer.Reason
	}{
		{4097, command(1), offer.ReasonTooLarge},
		{10_001, command(1), offer.ReasonTooLarge},
		{20_001, command(1), offer.ReasonTooLarge},
		{2100, command(1000), offer.ReasonTooLarge},
		{200, `"args":[` + strings.Repeat(`"x",`, 600) + `"x"]`, offer.ReasonTooLarge},
		{2, command(200_000), offer.ReasonNone}, // a shorter list would not help
	} {
		var apps []string
		for i := range tc.apps {
			apps = append(apps, fmt.Sprintf(`{"id":"a%d",%s}`, i, tc.fields))
		}
		status, _, answer := s.call("POST", "/v2/plan/apps?force=true", "["+strings.Join(apps, ",")+"]")
		require.GreaterOrEqual(t, status, 400)

		var refusal spec.Error
		require.NoError(t, json.Unmarshal([]byte(answer), &refusal))
		require.Equal(t, tc.want, refusal.Reason, answer)
	}
}
