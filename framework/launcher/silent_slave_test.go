package launcher_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
)

// A job that must start once is waited for on a silent slave, also past its time limit and through a
// restart of the launcher. Ending it would report a success as lost, and start its dependent beside it.
func TestExplain_NamesASilentSlave(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	once := onceJob("once", "4m")
	once.Task.MaxCompletion = 5 * time.Minute
	next := timedJob("next", "1s")
	next.AfterAny = []string{"once"}
	require.NoError(t, x.submit(0, once, next))
	x.Run(10 * time.Second)
	require.Empty(t, x.inspect(0, "once").Why)

	run := x.runs("once")[0]
	named := fmt.Sprintf(`^its slave %s \(\S+\) does not answer; .* run meros gone %[1]s$`, run.Task.SlaveID)
	x.CutSlave(run.Slave, 30*time.Minute)
	x.Run(10 * time.Minute)
	require.Regexp(t, named, x.inspect(0, "once").Why)

	x.restart(0)
	x.Run(10 * time.Minute)
	require.Regexp(t, named, x.inspect(0, "once").Why)
	require.Empty(t, x.runs("next"))

	x.Run(10 * time.Minute)
	require.NoError(t, x.wait(0, "once").Err())
	require.Len(t, x.runs("once"), 1)
}

// The attempt that replaces one on a silent slave says nothing of that slave.
func TestExplain_ForgetsASilentSlaveWithTheNextAttempt(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	replaced := timedJob("replaced", "1h")
	replaced.Unreachable = &launcher.Unreachable{Replace: 2 * time.Minute}
	require.NoError(t, x.submit(0, replaced))
	x.Run(10 * time.Second)

	x.CutSlave(x.runs("replaced")[0].Slave, time.Hour)
	x.Run(time.Minute)
	require.Contains(t, x.inspect(0, "replaced").Why, "does not answer")

	x.Run(5 * time.Minute)
	require.Len(t, x.runs("replaced"), 2)
	require.Empty(t, x.inspect(0, "replaced").Why)
}
