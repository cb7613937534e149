package frameworktest

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var small = resource.Must("cpus:0.1;mem:32")

func endless(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) {
	return 24 * time.Hour, offer.Exit{}
}

// A singleton keeps one task running, and stores nothing.
type singleton struct {
	subscribed func(*framework.Session) error
	refuses    bool
	hasTask    bool
	offered    map[string]int // by role
}

func (x *singleton) Subscribed(_ context.Context, s *framework.Session) error {
	if x.subscribed == nil {
		return nil
	}
	return x.subscribed(s)
}

func (x *singleton) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	if x.offered == nil {
		x.offered = map[string]int{}
	}
	for _, o := range offers {
		x.offered[o.Role]++
		var tasks []offer.Task
		if !x.hasTask {
			x.hasTask = true
			tasks = append(tasks, offer.Task{ID: offer.TaskID(o.ID), Resources: small, Command: offer.NewCommand("serve")})
		}
		if err := s.Launch(o, tasks...); err != nil {
			return err
		}
	}
	return nil
}

func (x *singleton) Status(context.Context, *framework.Session, offer.Status) error {
	if x.refuses {
		return errors.New("not yet")
	}
	x.hasTask = true
	return nil
}

func startSingleton(t *testing.T) (*Cluster, *Framework) {
	c := New(t, Config{Faults: Calm, Runs: endless})
	f := c.Start(framework.Config{Name: "singleton", StandBy: true}, &singleton{})
	c.Until(time.Minute, func() bool { return c.Running() == 1 })
	c.Run(10 * time.Second)
	return c, f
}

// Takeovers start no second copy, also while the task's slave has yet to find a new leader.
func TestFirstOffers_FollowTheTasks(t *testing.T) {
	t.Parallel()
	demand := func(s *framework.Session) error {
		return errors.Join(s.Suppress(), s.Declare(offer.Demand{ID: "one", Role: "*", Units: []offer.Unit{{Resources: small, Count: 1}}}))
	}
	for name, subscribed := range map[string]func(*framework.Session) error{
		"Plain":   nil,
		"Revives": func(s *framework.Session) error { return s.Revive() },
		"Joins":   func(s *framework.Session) error { return s.JoinRoles([]string{"more"}, []string{"*"}) },
		"Demands": demand,
	} {
		t.Run(name, func(t *testing.T) {
			c, f := startSingleton(t)
			for range 3 {
				c.CrashSlave(f.Processes()[0].Slave, 10*time.Second)
				c.KillLeader(time.Second)
				next := &singleton{subscribed: subscribed}
				f.Restart(next)
				c.Run(time.Minute)
				require.NotEmpty(t, next.offered)
			}
			assert.Len(t, f.Processes(), 1)
		})
	}
}

func TestFirstOffers_WaitForARefusedStatus(t *testing.T) {
	t.Parallel()
	c, f := startSingleton(t)
	next := &singleton{refuses: true}
	f.Restart(next)
	c.Run(time.Minute)
	require.Empty(t, next.offered)

	next.refuses = false
	c.Until(time.Minute, func() bool { return len(next.offered) > 0 })
	assert.Len(t, f.Processes(), 1)
}

// Neither the opt-out nor a launcher waits for a slave that has yet to find the new leader.
func TestFirstOffers_OptOut(t *testing.T) {
	t.Parallel()
	newLauncher := func() framework.Scheduler {
		l, err := launcher.New(launcher.Config{})
		require.NoError(t, err)
		require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: "one", Resources: small, Command: offer.NewCommand("serve")}}))
		return struct{ *launcher.Launcher }{l}
	}
	for name, tc := range map[string]struct {
		stores    bool
		scheduler framework.Scheduler
		starts    int
	}{
		"Default":        {false, &singleton{}, 0},
		"StoresAttempts": {true, &singleton{}, 1},
		"Launcher":       {false, newLauncher(), 1},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := startSingleton(t)
			idle := &singleton{hasTask: true}
			f := c.Start(framework.Config{Name: "next", StandBy: true, StoresAttempts: tc.stores}, idle)
			c.Until(time.Minute, func() bool { return len(idle.offered) > 0 })

			c.CrashSlave(0, time.Hour)
			c.KillLeader(time.Second)
			f.Restart(tc.scheduler)
			c.Run(10 * time.Second)
			assert.Len(t, f.Processes(), tc.starts)
			c.Until(time.Minute, func() bool { return len(f.Processes()) == 1 })
		})
	}
}

// A framework that has never run has no tasks on the slave that is away. Its restart under the same
// leader need not wait for that slave either, and still hears of its task first.
func TestFirstOffers_NewFramework(t *testing.T) {
	t.Parallel()
	c, _ := startSingleton(t)
	c.CrashSlave(0, time.Hour)
	c.KillLeader(time.Second)
	f := c.Start(framework.Config{Name: "next", StandBy: true}, &singleton{})
	c.Run(6 * time.Second)
	require.Len(t, f.Processes(), 1)

	next := &singleton{}
	f.Restart(next)
	c.Run(6 * time.Second)
	assert.NotEmpty(t, next.offered)
	assert.Len(t, f.Processes(), 1)
}

func TestConfig_Suppressed(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Faults: Calm, Runs: endless})
	x := &singleton{}
	f := c.Start(framework.Config{Name: "two", StandBy: true, Roles: []string{"a", "b"}, Suppressed: []string{"a"}}, x)
	c.Run(time.Minute)
	require.NotZero(t, x.offered["b"])
	require.Zero(t, x.offered["a"])

	require.NoError(t, f.Session().Revive("a"))
	c.Until(time.Minute, func() bool { return x.offered["a"] > 0 })
}

// A call may name a role that the call before it has added.
func TestJoinRoles_LaterCallsTakeEffect(t *testing.T) {
	t.Parallel()
	c := New(t, Config{Faults: Calm, Runs: endless})
	x := &singleton{}
	s := c.Start(framework.Config{Name: "joiner"}, x).Session()
	c.Until(time.Minute, func() bool { return x.hasTask })

	require.NoError(t, s.JoinRoles([]string{"revived", "suppressed"}, []string{"revived"}))
	require.NoError(t, s.Revive("revived"))
	require.NoError(t, s.Suppress("suppressed"))
	c.Run(time.Minute)
	assert.NotZero(t, x.offered["revived"])
	assert.Zero(t, x.offered["suppressed"])
}
