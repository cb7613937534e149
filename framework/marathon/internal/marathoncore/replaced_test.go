package marathoncore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Two unreachable instances are back when the first replacement becomes available, so one must go.
func TestReplaced_TheOneThatMayServeStays(t *testing.T) {
	const loseAndReturn = "lose web1; pass 1ms; lose web2; pass 1ms; place; run web3 web4; pass 5s; run web1 web2; pass 1s; well web3"

	t.Run("TheOtherIsUnhealthy", func(t *testing.T) {
		w := servingWorld(t, `,"healthChecks":[{}]`)
		w.play("well web1 web2; pass 60s; well web1; ill web2; " + loseAndReturn)
		require.Equal(t, "web1 web3 web4", w.staying("good"))
	})
	t.Run("BothAreUnknownAfterAFailover", func(t *testing.T) {
		w := servingWorld(t, `,"healthChecks":[{"gracePeriodSeconds":0}]`)
		w.play("well web1 web2; next-leader; " + loseAndReturn)
		require.Len(t, w.c.appOf("/web").replaced, 2)

		w.play("ill web2")
		require.Equal(t, "web1 web3 web4", w.staying("good"))
	})
}
