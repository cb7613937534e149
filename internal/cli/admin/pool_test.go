package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const somePool = "name: Burst\nprovider: EC2\nmax: 4\nidle_time: 90s\ntypes:\n  - name: big\n    resources: cpus:8;mem:30000\n    settings: {disk_gib: 100, time: 1:30, account: 007}\n"

func TestParsePool(t *testing.T) {
	p, err := parsePool([]byte("\ufeff" + strings.ReplaceAll(somePool, "\n", "\r\n")))
	require.NoError(t, err)
	require.Equal(t, []any{"burst", "ec2", 90 * time.Second}, []any{p.Name, p.Provider, p.IdleTime})
	require.Equal(t, map[string]string{"disk_gib": "100", "time": "1:30", "account": "007"}, p.Types[0].Settings)
	for text, want := range map[string]string{"": `name ""`, "[1]": "pool [1]: is not valid (allowed: an object)", somePool + "min: 5": "min 5: is out of range",
		somePool + "maximum: 5": `unknown field "maximum"`, somePool + "min: few": `min "few": is not valid`, somePool + "max: 5": "max: is there twice",
		somePool + "max_cost_per_hour: .inf": `max_cost_per_hour ".inf": is not valid`, somePool + "    7: x": `types[0]: unknown field "7"`, "name: [": "line 1"} {
		_, err := parsePool([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzParsePool(f *testing.F) {
	f.Add([]byte(somePool))
	f.Fuzz(func(t *testing.T, text []byte) {
		if p, err := parsePool(text); err == nil {
			require.NoError(t, p.Validate())
		}
	})
}
