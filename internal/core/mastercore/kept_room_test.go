package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProblems_ServiceWaiting(t *testing.T) {
	w := newWorld(t, Config{})
	after := func(lines ...string) []Problem {
		for _, line := range lines {
			w.line(line)
		}
		return w.core.View().Problems()
	}
	require.Empty(t, after("c1 register h1 cpus:4", "c11 subscribe f roles=batch,shop timeout=1h suppressed=batch,shop",
		"c11 demand job cpus:4 for=5h role=batch", "c11 use", "c11 demand d cpus:1 endless=1 service=/web role=shop", "idle 20s"))

	found := after("idle 20s")
	require.Len(t, found, 1)
	require.Equal(t, "service-waiting: /web waits for room behind tasks of role batch", found[0].Code+": "+found[0].Subject+" "+found[0].Message)
	require.Contains(t, found[0].Advice, "meros quota shop --guarantee")
	require.Empty(t, after("finish job1", "c11 use"))
}
