package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/master/client"
)

// planApps plans so many apps with a Marathon that refuses every list of more than limit.
func planApps(t *testing.T, apps, limit int, refusal *spec.Error) (requests int, err error) {
	body, err := json.Marshal(refusal)
	require.NoError(t, err)
	marathon := func(_ context.Context, _, _ string, in, _ any) error {
		requests++
		if len(in.([]json.RawMessage)) > limit {
			return &client.Error{Status: refusal.Status, Message: refusal.Message, Body: body}
		}
		return nil
	}
	connect := func(context.Context, string) (API, error) { return marathon, nil }

	var file strings.Builder
	for i := range apps {
		fmt.Fprintf(&file, "{\"id\": \"a%d\"}\n", i)
	}
	_, err = Plan(t.Context(), strings.NewReader(file.String()), []string{"-"}, Options{Connect: connect})
	return requests, err
}

func TestPlan_RefusesTooManyAppsWithOneRequest(t *testing.T) {
	const limit = 4096
	for want, refusal := range map[string]*spec.Error{
		"4097 apps at once, must be at most 4096": spec.Errorf(422,
			"The request creates 4097 apps at once, must be at most 4096: split it into smaller requests."),
		"has 4097 apps, must have at most 4096": spec.Invalid("/", "has 4097 apps, must have at most 4096"),
	} {
		requests, err := planApps(t, limit+1, limit, refusal)
		assert.ErrorContains(t, err, want)
		assert.Equal(t, 1, requests)

		requests, err = planApps(t, limit, limit, refusal)
		assert.NoError(t, err)
		assert.Equal(t, 1+limit, requests, "one for all apps, and one for each")
	}
}

func TestPlan_ReportsOtherRefusalsForEachApp(t *testing.T) {
	for _, refusal := range []*spec.Error{spec.Invalid("/0/labels", "must have at most 5"), spec.Errorf(409, "is locked")} {
		_, err := planApps(t, 2, 0, refusal)
		var problems Problems
		require.ErrorAs(t, err, &problems)
		require.Len(t, problems, 2)
		assert.Contains(t, problems[1], "-:2: app /a1: ")
	}
}
