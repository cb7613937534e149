package frameworktest

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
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
	require.False(t, c.world.(*sim.World).Hold().Frameworks[0].Unreported)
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

func TestAnnounceResume(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Masters: 3, Slaves: 1, Faults: Calm})
	world := c.world.(*sim.World)
	var session *framework.Session
	scheduler := framework.Funcs{OnSubscribed: func(_ context.Context, s *framework.Session) error {
		session = s
		return nil
	}}
	c.Start(framework.Config{Name: "bills", FailoverTimeout: time.Hour}, scheduler)
	announce := func(starts, ends []string) {
		require.NoError(t, session.AnnounceResume(starts, ends))
		c.Run(time.Second)
	}
	c.Run(10 * time.Second)
	announce([]string{"too early"}, nil)
	require.Empty(t, world.Leading().Problems())

	world.RestoreOnHold(world.SaveSnapshot())
	c.Run(time.Minute)
	require.True(t, world.Hold().Frameworks[0].Connected)
	require.True(t, world.Hold().Frameworks[0].Unreported)
	announce(nil, nil)
	require.False(t, world.Hold().Frameworks[0].Unreported)

	require.NoError(t, session.SetProblems("a", slices.Repeat([]offer.Problem{{Code: "own"}}, offer.MaxProblems)))
	announce(slices.Repeat([]string{"a bill"}, 25), []string{"a draft"})
	c.KillLeader(time.Second)
	c.Run(time.Minute)
	held := world.Hold().Frameworks[0]
	require.False(t, held.Unreported)
	require.Equal(t, []string{"framework f-1 will start a bill", "framework f-1 will start 5 more"}, held.Starts[19:])
	require.Equal(t, []string{"framework f-1 will end a draft"}, held.Ends)

	require.NoError(t, session.SetProblems("a", nil))
	world.Resume()
	c.Run(time.Minute)
	require.Empty(t, world.Leading().Problems())
}

// Each has nothing to start or end, which counts as an announcement.
func TestBundledFrameworks_AnnounceWhenIdle(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func() (framework.Scheduler, error){
		"launcher":         func() (framework.Scheduler, error) { return launcher.New(launcher.Config{}) },
		"durable launcher": func() (framework.Scheduler, error) { return launcher.New(launcher.Config{Store: store.InCluster()}) },
		"chronos":          func() (framework.Scheduler, error) { return chronos.New(chronos.Config{Store: store.InCluster()}) },
		"marathon":         func() (framework.Scheduler, error) { return marathon.New(marathon.Config{Store: store.InCluster()}) },
	} {
		c := New(t, Config{Masters: 1, Slaves: 1, Faults: Calm})
		world := c.world.(*sim.World)
		before, err := create()
		require.NoError(t, err)
		f := c.Start(framework.Config{Name: "idle", StandBy: true, Capabilities: offer.PartitionAware}, before)
		c.Run(10 * time.Second)

		f.Kill()
		world.RestoreOnHold(world.SaveSnapshot())
		after, err := create()
		require.NoError(t, err)
		f.Restart(after)
		c.Run(time.Minute)
		require.False(t, world.Hold().Frameworks[0].Unreported, name)
	}
}

// An app without tasks gives the master no reason to wait, so the list must come first.
func TestMarathon_CountsAsAnnouncedOnlyWithItsList(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Masters: 1, Slaves: 1, Faults: Calm})
	world := c.world.(*sim.World)
	create := func() *marathon.Marathon {
		m, err := marathon.New(marathon.Config{Store: store.InCluster()})
		require.NoError(t, err)
		return m
	}
	m := create()
	f := c.Start(framework.Config{Name: "marathon", StandBy: true, Capabilities: offer.PartitionAware}, m)
	c.Run(10 * time.Second)
	tooLarge := []byte(`{"id":"/web","cmd":"serve","cpus":500,"mem":32,"instances":1}`)
	m.Do(marathon.Request{Do: marathon.Put, ID: "/web", Body: tooLarge, Force: true}, func(_ marathon.Result, err error) { require.NoError(t, err) })
	c.Run(10 * time.Second)

	f.Kill()
	world.RestoreOnHold(world.SaveSnapshot())
	f.Restart(create())
	c.Until(time.Minute, func() bool {
		held := world.Hold().Frameworks
		return len(held) == 1 && !held[0].Unreported
	})
	require.Equal(t, []string{"service /web will try to start 1 instance"}, world.Hold().Frameworks[0].Starts)
}

// The launcher cannot tell which of the work that Load restores has run since the backup.
func TestLauncherWithLoad_HasToAnnounce(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Masters: 1, Slaves: 1, Faults: Calm})
	world := c.world.(*sim.World)
	create := func() *launcher.Launcher {
		l, err := launcher.New(launcher.Config{Load: func(_ *launcher.Launcher, _ *framework.Session, done func(error)) { done(nil) }})
		require.NoError(t, err)
		return l
	}
	f := c.Start(framework.Config{Name: "bills", StandBy: true, Capabilities: offer.PartitionAware}, create())
	c.Run(10 * time.Second)

	f.Kill()
	world.RestoreOnHold(world.SaveSnapshot())
	l := create()
	f.Restart(l)
	c.Run(time.Minute)
	require.True(t, world.Hold().Frameworks[0].Unreported)

	require.NoError(t, l.Session().AnnounceResume(nil, nil))
	c.Run(time.Second)
	require.False(t, world.Hold().Frameworks[0].Unreported)
}
