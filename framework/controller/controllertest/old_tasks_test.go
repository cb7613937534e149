package controllertest

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var calm = Config{Cluster: frameworktest.Config{Faults: frameworktest.Calm}}

// service runs one endless task.
func service(edit func(*launcher.Task)) controller.Kind[spec, int] {
	return controller.Kind[spec, int]{Name: "service", Reconcile: func(_ *object, p *controller.Pass) error {
		t := launcher.Task{Task: offer.Task{Endless: true, Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Value: "serve"}}}
		edit(&t)
		p.Start("main", "1", t)
		return nil
	}}
}

// startOld returns the process of a service that has been ready for an hour.
func startOld(c *cluster) Process {
	c.Apply("a", spec{})
	c.Eventually("it is ready", func() bool { return len(c.Tasks("a")) == 1 && c.Tasks("a")[0].Ready })
	c.Run(time.Hour)
	return c.Live("a")[0]
}

func TestOldService_IsReplacedInTime(t *testing.T) {
	testenv.Integration(t) // slow
	for name, tc := range map[string]struct {
		edit        func(*launcher.Task)
		least, most time.Duration
	}{
		"Default":     {func(*launcher.Task) {}, 30 * time.Second, time.Minute},
		"LossesNever": {func(t *launcher.Task) { t.Retry = &launcher.Retry{Losses: launcher.Never} }, 5 * time.Minute, 6 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, service(tc.edit), calm, func(c *cluster) {
				c.LoseSlave(startOld(c).Slave, time.Hour)
				lost := c.Now()
				c.Eventually("it is replaced", func() bool { return len(c.Processes("a")) == 2 })

				down := c.Processes("a")[1].Began.Sub(lost)
				t.Log("down for", down)
				require.Greater(t, down, tc.least)
				require.Less(t, down, tc.most)
			})
		})
	}
}

// Only the first attempt passes its check, so nothing else could serve.
func TestOldService_OutlivesAReplacementThatIsNotReady(t *testing.T) {
	testenv.Integration(t) // slow
	checked := service(func(t *launcher.Task) {
		t.Task.Health = &offer.HealthCheck{Grace: time.Hour, Check: offer.Check{Kind: offer.CheckCommand, Command: t.Task.Command}}
	})
	for name, takeover := range map[string]bool{"SameLeader": false, "AfterATakeover": true} {
		t.Run(name, func(t *testing.T) {
			var first offer.TaskID
			cfg := calm
			cfg.Cluster.Checks = func(_ *rand.Rand, task *offer.Task, check *offer.Check, _ time.Duration) offer.CheckResult {
				if first == "" || task.ID == first {
					return offer.CheckResult{Kind: check.Kind, Known: true}
				}
				return offer.CheckResult{Kind: check.Kind, Known: true, ExitCode: 1}
			}
			Run(t, checked, cfg, func(c *cluster) {
				old := startOld(c)
				first = old.Task.ID
				c.CutSlave(old.Slave, 3*time.Minute)
				c.Run(90 * time.Second)
				require.Len(t, c.Live("a"), 2)
				if takeover {
					c.KillControllers(time.Second)
				}

				c.Run(3 * time.Minute)
				require.Len(t, c.Live("a"), 1)
				require.Equal(t, first, c.Live("a")[0].Task.ID)
				require.Equal(t, first, c.Tasks("a")[0].At.Task)
				require.True(t, c.Tasks("a")[0].Ready)

				c.KillControllers(time.Second)
				c.LoseSlave(old.Slave, time.Hour)
				c.Eventually("it is replaced again", func() bool { return len(c.Processes("a")) == 3 })
				require.Equal(t, first+".3", c.Processes("a")[2].Task.ID, "no ID is used twice")
			})
		})
	}
}

func TestTrouble_MeetsOldAndYoungTasks(t *testing.T) {
	testenv.Integration(t) // slow
	met := map[bool]int{}
	Run(t, service(func(*launcher.Task) {}), Config{Cluster: frameworktest.Config{Seeds: 8}}, func(c *cluster) {
		c.Apply("a", spec{})
		c.Eventually("it runs", func() bool { return len(c.Live("a")) == 1 })
		began := c.Now()
		c.Trouble(time.Minute, func() { met[c.Now().Sub(began) > time.Hour]++ })
		c.Eventually("one runs and is ready", func() bool { return len(c.Live("a")) == 1 && c.Tasks("a")[0].Ready })
	})
	require.Len(t, met, 2)
}
