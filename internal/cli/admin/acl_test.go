package admin

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPolicyFilesWithMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "is empty", "# none\n": "is empty", "rules: [{principals: [*]}]": "in quotes", "rules: [{1: 2}]": `unknown field "1"`,
		"rule: []": `unknown field "rule"`, "rules: [{users: [1000]}]": "allowed: a string", "rules: []\nrules: []": "line 2: rules: is there twice",
		"limits: [{burst: 010}]": `burst "010": is not valid`, "rules: []\n---\nrules: []": "a second YAML document"} {
		_, err := ParsePolicy([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

// Audit mode and the removal of the policy both hand the decisions to the built-in rules.
func TestACL_AdminByThePolicyAlone(t *testing.T) {
	t.Parallel()
	const policy = `rules: [{principals: [alice], grant: admin}]`
	for _, c := range []struct {
		group, args string
		changes     bool
		says        string
	}{
		{"sso:platform", "set - --mode audit", false, `audit mode would lock out "alice"`},
		{"sso:platform", "set - --mode audit --force", true, ""},
		{"sso:platform", "set -", true, ""},
		{"sso:platform", "remove --yes", true, `"alice" is not an admin without the policy`},
		{"admin", "set - --mode audit", true, ""},
		{"admin", "remove --yes", true, ""},
	} {
		t.Run(c.group+" "+c.args, func(t *testing.T) {
			var changed atomic.Bool
			master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodGet {
					changed.Store(true)
				}
				fmt.Fprintf(w, `{"name":"alice","groups":[%q]}`, c.group)
			}))
			defer master.Close()

			var stdout, stderr strings.Builder
			cmd := newACLCommand()
			cmd.SilenceUsage = true
			cmd.SetArgs(append(strings.Fields(c.args), "--master", master.URL))
			cmd.SetIn(strings.NewReader(policy))
			cmd.SetOut(&stdout)
			cmd.SetErr(&stderr)
			err := cmd.ExecuteContext(t.Context())

			require.Equal(t, c.changes, changed.Load(), err)
			require.Equal(t, c.changes, err == nil, err)
			require.Contains(t, stderr.String(), c.says)
			require.Equal(t, c.says == "", stderr.Len() == 0, stderr.String())
		})
	}
}
