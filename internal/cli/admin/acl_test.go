package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPolicyFilesWithMistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"": "is empty", "# none\n": "is empty", "rules: [{principals: [*]}]": "in quotes", "rules: [{1: 2}]": "key that is not text",
		"rule: []": `unknown field "rule"`, "rules: [{users: [1000]}]": "allowed: a string", "rules: []\nrules: []": "already defined"} {
		_, err := ParsePolicy([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}
