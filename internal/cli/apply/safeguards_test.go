package apply

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlan_RefusesSafeguardsThatMarathonIgnores(t *testing.T) {
	const (
		app   = `{"id": "/a", "cmd": "x", `
		group = `{"id": "/g", "groups": [{"id": "h", "apps": [{"id": "a", "cmd": "x", "access": "tenant"}]}]}`
	)
	for name, x := range map[string]struct {
		file    string
		unknown []string
		want    string
	}{
		"app":               {app + `"access": "cluster"}`, []string{"/0/access"}, "open to all"},
		"pod":               {`{"id": "/p", "containers": [], "leaseSeconds": 30}`, []string{"/leaseSeconds"}, "without a lease"},
		"group":             {group, []string{"/groups/0/apps/0/access"}, "open to all"},
		"too many warnings": {group, slices.Repeat([]string{"/other"}, maxWarnings), "open to all"},
		"open anyway":       {app + `"access": "Anyone"}`, []string{"/0/access"}, ""},
		"understood":        {app + `"access": "cluster", "other": 1}`, []string{"/0/other"}, ""},
	} {
		marathon := func(_ context.Context, _, _ string, _, out any) error {
			var answer struct{ Warnings []string }
			for _, path := range x.unknown {
				answer.Warnings = append(answer.Warnings, path+": ignored: it is not a known field")
			}
			text, _ := json.Marshal(answer)
			return json.Unmarshal(text, out)
		}
		opts := Options{Connect: func(context.Context, string) (API, error) { return marathon, nil }, Warn: func(string) {}}
		_, err := Plan(t.Context(), strings.NewReader(x.file), []string{"-"}, opts)
		if x.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, x.want, name)
		}
	}
}
