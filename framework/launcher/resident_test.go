package launcher_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A database fails every now and then, through trouble, and always finds its volume again; when it is given up, nothing of it is left.
func TestATaskWithVolumesRunsWhereTheyAreUntilTheyAreDestroyed(t *testing.T) {
	runs := func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
		return time.Duration(5+r.IntN(30)) * time.Second, offer.Exit{Code: 1}
	}
	for seed := uint64(1); seed <= uint64(seeds(t, 10)); seed++ {
		c := frameworktest.New(t, frameworktest.Config{Seed: seed, Slaves: 4, Runs: runs,
			Faults: frameworktest.NetworkFaults | frameworktest.LeaderDies | frameworktest.SlaveFaults | frameworktest.TasksFailToStart})
		home, attempts, wiped := offer.SlaveID(""), 0, false
		var l *launcher.Launcher
		l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"db"}, Retry: launcher.Retry{Failures: launcher.Forever, Max: 10 * time.Second}},
			OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
				switch {
				case o.Kind == launcher.Launching:
					attempts++
					require.True(t, home == "" || home == o.Placed.Slave, "launched on %s, and its volume is on %s", o.Placed.Slave, home)
				case o.Kind == launcher.Changed && o.Status.State == offer.Running:
					home = o.Placed.Slave
				case o.Kind == launcher.Wiped:
					require.Equal(t, home, o.Placed.Slave)
					home, wiped = "", true
				}
				return nil
			}})
		require.NoError(t, err)
		pg := command("pg", "cpus:1;mem:64")
		pg.Volumes = []launcher.Volume{{Path: "data", Size: resource.Scalar(100_000)}}
		c.Start(framework.Config{Name: "db", Roles: []string{"db"}, FailoverTimeout: 24 * time.Hour}, l)
		for i := range 2 { // the second one is another database under the same name
			pg.Attempts = 1000 * i // the simulator's checks take a task ID for one task
			attempts, wiped = 0, false
			require.NoError(t, l.Submit(pg))
			c.Trouble(3 * time.Minute)
			c.Run(10 * time.Minute)
			require.Greater(t, attempts, 5)
			require.NoError(t, l.Wipe("pg", "db"))
			require.NoError(t, l.Kill("pg", nil))
			c.Until(10*time.Minute, func() bool { return wiped })
			c.Run(time.Minute)
			require.Zero(t, c.Running())
		}
	}
}
