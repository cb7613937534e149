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
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A program that has lost its records finds its volume, although no offer shows it. Another
// framework is not told of it.
func TestVolumeLookup_FindsAVolumeThatIsNotOffered(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
		return 5 * time.Second, offer.Exit{}
	}})
	program := func(id string, attempts int) *launcher.Launcher {
		l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"db"}}})
		require.NoError(t, err)
		task := command(id, "cpus:1;mem:64")
		task.Volumes = []launcher.Volume{{Path: "data", Size: resource.Units(100)}}
		task.Attempts = attempts
		require.NoError(t, l.Submit(task))
		return l
	}
	f := c.Start(framework.Config{Name: "db", Roles: []string{"db"}}, program("pg", 0))
	other := c.Start(framework.Config{Name: "other", Roles: []string{"db"}}, program("redis", 0))
	c.Run(time.Minute)
	home := f.Processes()[0].Slave
	c.LoseSlave(home, time.Minute)
	f.Restart(program("pg", 1))
	c.Until(5*time.Minute, func() bool { return len(f.Processes()) == 2 })
	require.Equal(t, home, f.Processes()[1].Slave)

	var listed []offer.ListedVolume
	other.Session().ListVolumes(offer.VolumeQuery{Roles: []string{"db"}}, func(list offer.VolumeList, _ error) { listed = list.Volumes })
	c.Run(time.Second)
	require.Len(t, listed, 1)
	require.Equal(t, "redis.0", listed[0].ID)
}

// A wipe that can never finish, as on a slave that is gone, must not keep its role on plain offers.
func TestVolumeLookup_WipeWithoutVolumesStopsOffers(t *testing.T) {
	seen := &inspector{TB: t}
	c := frameworktest.New(seen, frameworktest.Config{})
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"db"}}})
	require.NoError(t, err)
	f := c.Start(framework.Config{Name: "db", Roles: []string{"db"}}, l)
	c.Run(10 * time.Second)
	suppressed := func() bool {
		view, _ := seen.world.Leading().Framework(f.Session().ID())
		return len(view.Suppressed) > 0
	}
	require.NoError(t, l.Wipe("pg", "db"))
	c.Run(10 * time.Second)
	require.False(t, suppressed())
	c.Run(time.Minute)
	require.True(t, suppressed())

	// It looks again from time to time, for a reservation without volumes.
	c.Until(11*time.Minute, func() bool { return !suppressed() })
	c.Until(5*time.Second, suppressed)
}

// The same holds while the volume's slave offers nothing. The wipe goes on when it does again.
func TestVolumeLookup_WipeWaitsWithoutOffers(t *testing.T) {
	for name, withhold := range map[string]func(*frameworktest.Cluster, int, time.Duration){
		"drained":     (*frameworktest.Cluster).DrainSlave,
		"unreachable": (*frameworktest.Cluster).CutSlave,
	} {
		t.Run(name, func(t *testing.T) {
			seen := &inspector{TB: t}
			c := frameworktest.New(seen, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
				return time.Second, offer.Exit{}
			}})
			wiped := false
			l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"db"}},
				OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
					wiped = wiped || o.Kind == core.Wiped
					return nil
				}})
			require.NoError(t, err)
			task := command("pg", "cpus:1;mem:64")
			task.Volumes = []launcher.Volume{{Path: "data", Size: resource.Units(100)}}
			require.NoError(t, l.Submit(task))
			f := c.Start(framework.Config{Name: "db", Roles: []string{"db"}}, l)
			c.Run(time.Minute)
			withhold(c, f.Processes()[0].Slave, 4*time.Minute)
			c.Run(time.Minute)
			require.NoError(t, l.Wipe("pg", "db"))
			c.Run(time.Minute)
			view, _ := seen.world.Leading().Framework(f.Session().ID())
			require.NotEmpty(t, view.Suppressed)
			require.False(t, wiped)
			c.Until(4*time.Minute, func() bool { return wiped })
		})
	}
}

type inspector struct {
	testing.TB
	world *sim.World
}

func (i *inspector) Inspect(w *sim.World) { i.world = w }
