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

// A queue on hold starts nothing, across a failover too, and shows which jobs have ended since the
// save. The test is here because it restores the simulated masters.
func TestLauncher_OnHold(t *testing.T) {
	t.Parallel()
	starts := map[offer.TaskID]int{}
	runs := func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		starts[task.ID]++
		if task.ID == "long" {
			return 24 * time.Hour, offer.Exit{}
		}
		return time.Minute, offer.Exit{}
	}
	c := New(t, Config{Masters: 3, Slaves: 1, Faults: Calm, Runs: runs})
	newLauncher := func() *launcher.Launcher {
		l, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		return l
	}
	l := newLauncher()
	f := c.Start(framework.Config{Name: "jobs", StandBy: true, Capabilities: offer.PartitionAware}, l)
	send := func(r launcher.Request) {
		l.Send(r, func(_ launcher.Result, err error) { require.NoError(t, err) })
		c.Run(5 * time.Second)
	}
	submit := func(id offer.TaskID) {
		send(launcher.Request{Tasks: []launcher.Task{{Task: offer.Task{ID: id, Resources: resource.Must("cpus:0.5;mem:32"),
			Command: &offer.Command{Value: "work"}}}}})
	}
	announced := func() (list []string) {
		for _, held := range c.world.(*sim.World).Hold().Frameworks {
			list = append(append(list, held.Starts...), held.Ends...)
		}
		return list
	}
	submit("long")
	submit("short")
	c.Until(time.Minute, func() bool { return c.Running() == 2 })
	saved := c.world.(*sim.World).SaveSnapshot()
	c.Run(2 * time.Minute)

	f.Kill()
	c.world.(*sim.World).RestoreOnHold(saved)
	l = newLauncher()
	f.Restart(l)
	c.Run(time.Minute)
	submit("new")
	c.KillLeader(time.Second)
	c.Run(10 * time.Minute)
	require.Equal(t, map[offer.TaskID]int{"long": 1, "short": 1}, starts)
	require.Equal(t, []string{"task short has probably ended since the backup, and may run again",
		"framework f-1 has at least 1 waiting job that may have run since the backup; meros tasks --since TIME lists the tasks that have ended"}, announced())
	waiting, _ := l.Explain("short")
	require.Contains(t, waiting.Why, "has probably ended since the backup")
	waiting, _ = l.Explain("new")
	require.Contains(t, waiting.Why, "on hold")
	_, waits := l.Explain("long")
	require.False(t, waits)

	var refusal error
	l.Send(launcher.Request{Resume: true}, func(_ launcher.Result, err error) { refusal = err })
	send(launcher.Request{Cancel: "short"})
	require.ErrorIs(t, refusal, &offer.Refusal{Reason: offer.ReasonOnHold})
	c.world.(*sim.World).Resume()
	for range 5 {
		c.Run(2 * time.Second)
		for _, p := range c.world.(*sim.World).Leading().Problems() {
			require.NotEqual(t, "resume-starts-work", p.Code)
		}
	}
	require.False(t, c.world.(*sim.World).Hold().OnHold)
	require.Zero(t, starts["new"], "the slaves' time to report begins at the resume")
	c.Run(2 * time.Minute)
	require.Equal(t, map[offer.TaskID]int{"long": 1, "short": 1, "new": 1}, starts)
	require.Equal(t, 1, c.Running())
	require.Empty(t, c.world.(*sim.World).Leading().Problems())
}
