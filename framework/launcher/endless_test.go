package launcher_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

// The queue sees an earlier attempt return after a later one was launched.
func TestDurable_EndlessJobResumesInPlaceOfItsReplacement(t *testing.T) {
	t.Parallel()
	onlyFirstPasses := func(_ *rand.Rand, task *offer.Task, check *offer.Check, _ time.Duration) offer.CheckResult {
		return offer.CheckResult{Kind: check.Kind, Known: task.ID == "web"}
	}
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{Checks: onlyFirstPasses})
	web := job("web", "10m")
	web.Task.Endless = true
	web.Task.Health = &offer.HealthCheck{Grace: time.Hour, Check: offer.Check{Kind: offer.CheckCommand, Command: web.Task.Command}}
	require.NoError(t, x.submit(0, web))
	x.Run(time.Minute)

	x.CutSlave(x.runs("web")[0].Slave, 2*time.Minute)
	x.Run(4 * time.Minute)
	require.Len(t, x.runs("web"), 2)
	require.Zero(t, x.runs("web")[0].Ended)
	require.NotZero(t, x.runs("web")[1].Ended)

	x.restart(0)
	x.Run(time.Minute)
	require.NoError(t, x.wait(0, "web").Err())
	require.Len(t, x.runs("web"), 2)
}
