package launcher_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
)

// A job's record, its log and its token all go by the number of its last attempt. So an earlier one
// cannot resume in place of that, and is not replaced early either.
func TestDurable_EndlessJobIsWaitedForLikeAnyOther(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{}, frameworktest.Config{})
	web := timedJob("web", "25m")
	web.Task.Endless = true
	require.NoError(t, x.submit(0, web))
	x.Run(20 * time.Minute)

	x.CutSlave(x.runs("web")[0].Slave, 90*time.Second)
	x.Run(6 * time.Minute)

	require.Equal(t, 1, len(x.runs("web")))
	require.NoError(t, x.wait(0, "web").Err())
}
