package frameworktest

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Of two tasks on a lost slave, only the one that is not replaced becomes a problem. The test is here
// because it reads the simulated leader's list.
func TestLauncher_ReportsTasksThatWaitForALostSlave(t *testing.T) {
	t.Parallel()
	forADay := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 24 * time.Hour, offer.Exit{} }
	c := New(t, Config{Masters: 3, Slaves: 1, Faults: Calm, Runs: forADay})
	newLauncher := func() *launcher.Launcher {
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		return l
	}
	task := func(id offer.TaskID, replace time.Duration) launcher.Task {
		return launcher.Task{Unreachable: &launcher.Unreachable{Replace: replace},
			Task: offer.Task{ID: id, Resources: resource.Must("cpus:0.5;mem:32"), Command: &offer.Command{Value: "work"}}}
	}
	reportedAfter := func(d time.Duration) (list []string) {
		c.Run(d)
		for _, p := range c.world.(*sim.World).Leading().Problems() {
			if p.Code == "tasks-unreachable" {
				list = append(list, p.Subject+" "+p.Message)
			}
		}
		return list
	}
	l := newLauncher()
	f := c.Start(framework.Config{Name: "jobs", StandBy: true, Capabilities: offer.PartitionAware}, l)
	request := launcher.Request{Tasks: []launcher.Task{task("waits", launcher.Wait), task("moves", 0)}}
	l.Send(request, func(_ launcher.Result, err error) { require.NoError(t, err) })
	c.Until(time.Minute, func() bool { return c.Running() == 2 })
	c.Run(time.Second)

	want := []string{"s-1 has unreachable tasks that their framework still waits for: 1"}
	c.CutSlave(0, 20*time.Minute)
	require.Empty(t, reportedAfter(5*time.Minute))
	require.Equal(t, want, reportedAfter(4*time.Minute))

	c.KillLeader(time.Minute)
	f.Kill()
	f.Restart(newLauncher())
	require.Equal(t, want, reportedAfter(9*time.Minute), "neither leader has seen the task run")
	require.Empty(t, reportedAfter(4*time.Minute), "the slave is back")
}

// Marathon replaces an unreachable instance itself, and leaves the kill of the old one to its launcher.
func TestLauncher_DoesNotReportKilledTasksOfALostSlave(t *testing.T) {
	t.Parallel()
	forADay := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 24 * time.Hour, offer.Exit{} }
	c := New(t, Config{Masters: 1, Slaves: 1, Faults: Calm, Runs: forADay})
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	c.Start(framework.Config{Name: "apps", Capabilities: offer.PartitionAware}, l)
	require.NoError(t, l.Submit(launcher.Task{Unreachable: &launcher.Unreachable{Replace: launcher.Wait},
		Task: offer.Task{ID: "web", Resources: resource.Must("cpus:0.5;mem:32"), Command: &offer.Command{Value: "work"}}}))
	c.Until(time.Minute, func() bool { return c.Running() == 1 })
	codesAfter := func(d time.Duration) (codes []string) {
		c.Run(d)
		for _, p := range c.world.(*sim.World).Leading().Problems() {
			codes = append(codes, p.Code)
		}
		return codes
	}

	c.CutSlave(0, time.Hour)
	require.Contains(t, codesAfter(10*time.Minute), "tasks-unreachable")
	require.NoError(t, l.Kill("web", nil))
	require.NotContains(t, codesAfter(10*time.Minute), "tasks-unreachable")
}
