package access_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

func TestPolicy_Mistakes(t *testing.T) {
	const rules = `{"rules": [{"principals": ["admin"], "grant": "admin"}, {"principals": ["group:a", "group:b"], "grant": "tenant"}], `
	_, err := access.ParsePolicy([]byte(rules + `"admission": [{"principals": ["group:a"], "limits": {"memory": 1}}]}`))
	require.ErrorContains(t, err, `admission 1: limits "memory": is not valid (allowed: a resource as slaves name it; this one is mem)`)

	p, err := access.ParsePolicy([]byte(rules + `"admission": [{"principals": ["group:a", "ann", "*"], "limits": {"mem": 1, "licenses": 1}},
		{"principals": ["group:bb"], "limits": {"men": 1}}, {"principals": ["group:a"]}], "caps": [{"principals": ["b"]}, {"principals": ["group:a"]}]}`))
	require.NoError(t, err)
	require.Equal(t, []string{
		`admission 2: no rule names "group:bb"; check its spelling`,
		`admission 2: limits: no slave has the resource "men" (standard: cpus, mem, disk, gpus)`,
		`admission 3: does not apply to "group:a", because entry 1 does`,
		`caps 1: "b" is one principal; the group is "group:b"`,
	}, p.Warnings([]string{"licenses"}))
}
