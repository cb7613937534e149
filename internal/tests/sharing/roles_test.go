//go:build integration

package sharing

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A tiny task reclaims its role's share again and again, a little sooner than a gang would finish.
func TestPreempt_VictimFinishes(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1, Roles: []frameworktest.Role{{Name: "tiny", Preempt: offer.PreemptShare}}})
	x, tiny := c.tenant("batch"), c.tenant("tiny")
	x.gang(2, unlimited("gang", 2, 12*time.Minute))
	for i := range 3 {
		c.Run(11 * time.Minute)
		tiny.submit(limited(fmt.Sprint("t", i), 1, 10*time.Second))
	}
	require.Equal(t, 2, x.killed(), "the gang is killed once")
	require.Len(t, x.f.Processes(), 4)
	require.Zero(t, x.holds())
	require.Len(t, tiny.f.Processes(), 3)
}

func TestGuarantee_IsLentIfItsOwnerMayPreempt(t *testing.T) {
	roles := func(mode offer.PreemptMode) frameworktest.Config {
		return frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(1, "cpus:10", "a")},
			Roles: []frameworktest.Role{{Name: "red", Guarantee: cpus(5), Preempt: mode}, {Name: "blue", Guarantee: cpus(5), Preempt: mode}}}
	}
	t.Run("JobsBeyondBothGuarantees", func(t *testing.T) {
		c := newCluster(t, roles(offer.PreemptGuarantee))
		red, blue := c.tenant("red", unlimited("job", 6, time.Minute)), c.tenant("blue", unlimited("job", 6, time.Minute))
		require.Equal(t, []int{6, 0}, []int{red.holds(), blue.holds()})
		blue.startsWithin("job", time.Minute)
		require.Zero(t, red.killed())
	})
	t.Run("TakenBack", func(t *testing.T) {
		c := newCluster(t, roles(offer.PreemptGuarantee))
		red := c.tenant("red", copies(10, unlimited("t", 1, day))...)
		require.Equal(t, 10, red.holds())
		blue := c.tenant("blue", copies(10, unlimited("t", 1, day))...)
		c.Run(10 * time.Second)
		require.Equal(t, []int{5, 5}, []int{red.holds(), blue.holds()})
	})
	t.Run("TakenBackFromAGang", func(t *testing.T) {
		c := newCluster(t, roles(offer.PreemptGuarantee))
		red := c.tenant("red")
		red.gang(4, unlimited("gang", 2, day))
		require.Equal(t, 8, red.holds())
		blue := c.tenant("blue", unlimited("job", 5, day))
		c.Run(10 * time.Second)
		require.Equal(t, []int{0, 5}, []int{red.holds(), blue.holds()})
		c.Run(10 * time.Minute)
		require.Zero(t, blue.killed())
	})
	t.Run("KeptWithoutPreemption", func(t *testing.T) {
		c := newCluster(t, roles(offer.PreemptNone))
		red := c.tenant("red", unlimited("job", 6, day))
		red.submit(copies(10, unlimited("t", 1, day))...)
		require.Equal(t, 5, red.holds(), "a job that can never start holds nothing")
	})
}

// One role has had the cluster for two half-lives when another arrives.
func TestHistory_OldRoleYieldsToANewcomer(t *testing.T) {
	for name, tc := range map[string]struct {
		halfLife    time.Duration
		least, most int
	}{"Off": {0, 4, 4}, "On": {10 * time.Minute, 6, 7}} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{Slaves: 2, Masters: 3, FairShareHalfLife: tc.halfLife})
			old := c.tenant("old", copies(8, limited("first", 1, 20*time.Minute))...)
			old.submit(copies(100, limited("t", 1, 30*time.Second))...)
			c.Run(19 * time.Minute)
			c.KillLeader(time.Second) // the next one knows the past
			c.Run(20 * time.Second)
			newcomer := c.tenant("new", copies(100, limited("t", 1, 30*time.Second))...)
			c.Run(80 * time.Second)
			require.Equal(t, 8, newcomer.holds()+old.holds())
			require.GreaterOrEqual(t, newcomer.holds(), tc.least)
			require.LessOrEqual(t, newcomer.holds(), tc.most)
		})
	}
}

func TestTimeLimits_OfARole(t *testing.T) {
	limits := offer.TimeLimits{Default: time.Minute, Max: 2 * time.Minute}
	c := newCluster(t, frameworktest.Config{Slaves: 1, Masters: 3, Roles: []frameworktest.Role{{Name: "org", TimeLimits: limits}}})
	c.KillLeader(time.Second)
	c.Run(20 * time.Second)
	longService := limited("long-service", 1, time.Hour)
	longService.Task.Endless = true
	x := c.tenant("org/a", unlimited("default", 1, day), limited("own", 1, 90*time.Second), service("service", 1), limited("over", 1, time.Hour), longService)
	x.submit(unlimited("large", 3, time.Second))
	require.WithinDuration(t, c.Now().Add(95*time.Second), x.status("large").Start, 10*time.Second, "the default allows a promise")
	c.Run(3 * time.Minute)
	ran := func(id offer.TaskID) float64 { return x.process(id).Ended.Sub(x.process(id).Began).Seconds() }
	require.InDelta(t, 60, ran("default"), 5)
	require.InDelta(t, 90, ran("own"), 1)
	require.InDelta(t, 120, ran("service"), 5, "a service has no default, but the maximum")
	for _, id := range []offer.TaskID{"over", "long-service"} {
		require.Zero(t, x.process(id).Began)
		_, waits := x.Explain(id)
		require.False(t, waits, "%s has ended with an error", id)
	}
}

// The cluster is full, so no offer can bring the error about.
func TestTimeLimits_TaskOverTheMaximumFailsAtOnce(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1, Roles: []frameworktest.Role{
		{Name: "org", TimeLimits: offer.TimeLimits{Max: time.Minute}}, {Name: "org/a", TimeLimits: offer.TimeLimits{Max: day}}}})
	c.tenant("other", unlimited("all", 4, day))
	ends := map[offer.TaskID]string{}
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{"org/a"}},
		OnOutcome: func(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
			ends[o.Task] = fmt.Sprintf("%v %v: %s", o.Kind, o.Status.State, o.Status.Message)
			return nil
		}})
	require.NoError(t, err)
	x := tenant{l, c.Start(framework.Config{Name: "org/a", Roles: []string{"org/a"}}, l), c}
	c.Run(time.Second)
	x.submit(limited("a", 1, time.Hour), limited("b", 1, time.Hour), limited("within", 1, time.Second))
	const want = `ended TASK_ERROR: time limit 1h0m5s: is over the maximum time limit of role "org" (allowed: at most 1m0s)`
	require.Equal(t, map[offer.TaskID]string{"a": want, "b": want}, ends)
	require.Positive(t, x.status("within").Position)
}

func TestTimeLimits_ServiceHasNoDefault(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1, Roles: []frameworktest.Role{{Name: "org", TimeLimits: offer.TimeLimits{Default: time.Minute}}}})
	x := c.tenant("org", service("service", 1))
	c.Run(3 * time.Minute)
	require.Equal(t, 1, x.holds())
	require.Zero(t, x.killed())
}

// Admission rules see only the task, so a demand must not be able to make a service of it.
func TestTimeLimits_BindATaskOfAnEndlessDemand(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1, Roles: []frameworktest.Role{{Name: "org", TimeLimits: offer.TimeLimits{Default: time.Minute}}}})
	task := unlimited("t", 1, day).Task
	x := tenant{c: c, f: c.Start(framework.Config{Name: "org", Roles: []string{"org"}}, framework.Funcs{
		OnSubscribed: func(_ context.Context, s *framework.Session) error {
			return s.Declare(offer.Demand{ID: "d", Endless: true, Units: []offer.Unit{{Resources: task.Resources, Count: 1}}})
		},
		OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
			if offers[0].Demand == "" {
				return s.Decline([]offer.OfferID{offers[0].ID})
			}
			return s.Launch(offers[0], task)
		},
	})}
	c.Run(30 * time.Second)
	require.Equal(t, 1, x.holds())
	c.Run(time.Minute)
	require.Equal(t, 1, x.killed())
	require.Zero(t, x.holds())
}

// eng/ci streams small jobs under the limit that it shares with eng/web.
func TestSharedLimit_LargeJobIsNotStarved(t *testing.T) {
	start := func(t *testing.T, slave string, roles ...frameworktest.Role) (ci, web tenant) {
		c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(4, slave, "a")}, Roles: roles})
		ci = c.tenant("eng/ci")
		ci.stagger(64, 5*time.Second, limited("first", 1, 320*time.Second))
		ci.submit(copies(400, limited("next", 1, 320*time.Second))...)
		return ci, c.tenant("eng/web", limited("large", 8, time.Minute))
	}

	t.Run("FreeSlaves", func(t *testing.T) {
		ci, web := start(t, "cpus:32", frameworktest.Role{Name: "eng", Limit: cpus(64)})
		web.startsWithin("large", 10*time.Minute)
		ci.c.Run(70 * time.Second)
		require.GreaterOrEqual(t, ci.holds(), 63)
	})
	t.Run("FullSlavesAndAGuarantee", func(t *testing.T) {
		_, web := start(t, "cpus:16", frameworktest.Role{Name: "eng", Limit: cpus(64), Guarantee: cpus(8)},
			frameworktest.Role{Name: "eng/web", Guarantee: cpus(8), Preempt: offer.PreemptGuarantee})
		web.startsWithin("large", time.Minute)
	})
}
