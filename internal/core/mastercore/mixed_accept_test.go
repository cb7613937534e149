package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Two demands of 10 and 5 minutes pass a gang's plan, and their grants are accepted together.
func TestAccept_MixedDemandsKeepTheirLimits(t *testing.T) {
	const launched = "-> c2 launch"
	for tasks, want := range map[string]string{
		"a~cpus:1~for/10m,b~cpus:1~for/5m":  launched,
		"a~cpus:2~for/1m":                   launched,
		"a~cpus:1~for/10m,b~cpus:1~for/10m": "INVALID_OFFERS",
		"a~cpus:1~for/5h":                   "INVALID_OFFERS",
		"a~cpus:1":                          "INVALID_OFFERS",
		"a~negative,b~cpus:1":               "INVALID_OFFERS",
	} {
		w := newWorld(t, Config{})
		for _, line := range []string{"c1 register h1 cpus:4", "c2 register h2 cpus:4", "c11 subscribe f roles=a timeout=1h suppressed=a",
			"c11 demand first cpus:4 for=1m", "c11 use", "started", "c11 demand big cpus:4*2 gang=1 for=2h", "idle 20s",
			"c11 demand ten cpus:1 for=10m", "c11 demand five cpus:1 for=5m"} {
			w.line(line)
		}
		require.Contains(t, w.line("c11 accept o-1-2+o-1-3 launch="+tasks), want, tasks)
	}
}
