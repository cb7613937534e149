package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const idInUse = "the ID is in use for other content"

func TestRepeat_MayAddTimeLimitsToACallOfRelease14(t *testing.T) {
	for stage, script := range map[string]string{
		"open":       "takeover",
		"ended":      "finish a\npass for=1s",
		"continued":  "suspend a workflow=1\nsuspend a.2 next=2",
		"remembered": "finish a\npass for=1s\nsubmit last\nfinish last\npass for=2m\ntakeover",
	} {
		p := newPlayer(t)
		p.run("start count=1\nsubmit a input=1 deadline=1h\n" + script)
		const repeat = "submit a from=program input=1 "
		for _, limits := range []string{"", "max_time=1m", "heartbeat=1m", "max_time=1m heartbeat=1m"} {
			require.Equal(t, "submit a: ok\n", p.run(repeat+"deadline=1h "+limits), "%s: %s", stage, limits)
		}
		for _, other := range []string{"", "deadline=2h", "deadline=1h max_time=1m priority=1", "deadline=1h max_time=1m times=2"} {
			require.Contains(t, p.run(repeat+other), idInUse, "%s: %s", stage, other)
		}
	}
}

func TestRepeat_OfANewCallMayLackTimeLimitsOnlyFromRelease14(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a from=program max_time=1m deadline=1h")
	require.Contains(t, p.run("submit a from=program max_time=1m deadline=1h heartbeat=1m"), idInUse)
	require.Contains(t, p.run("submit a from=program max_time=1m"), idInUse)
	require.Equal(t, "submit a: ok\n", p.run("submit a from=release14 max_time=1m"))
	require.Contains(t, p.run("submit a from=release14 max_time=2m"), idInUse)
}
