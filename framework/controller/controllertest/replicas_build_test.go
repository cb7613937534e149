package controllertest_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// warm is the Command of a set whose function runs in a warm worker.
const warm = "warm"

// functionSet runs a function as a set of replicas.
var functionSet = setKind{Name: "sets", Reconcile: func(o *setObject, p *controller.Pass) error {
	s := o.Spec[0]
	task := s.task()
	task.Task.Command, task.Task.Function = nil, "serve"
	if s.Command == warm {
		task.Task.Function, task.Task.Data = "", warmcall.Join("serve", nil)
		task.Task.Executor = &offer.Executor{ID: "worker", Function: warmcall.Worker}
		task.Task.Health = nil
	}
	r := controller.Replicas{Task: task, Count: s.Count, MaxUnavailable: s.Unavailable, MaxSurge: s.Surge}
	o.Status = setStatus{"": p.Replicas("", r)}
	return nil
}}

// A fleet is a test whose slaves have builds. A copy of the build "broken" crashes after 20 s.
type fleet struct {
	*testing.T
	world  *sim.World
	c      *setCluster
	slaves map[offer.SlaveID]string // their builds
	copies map[offer.TaskID]string  // the build with which each attempt began
}

func (f *fleet) Inspect(w *sim.World) { f.world = w }

func (f *fleet) runs(_ *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
	f.copies[t.ID] = f.slaves[t.SlaveID]
	if f.copies[t.ID] == "broken" {
		return 20 * time.Second, offer.Exit{Code: 1}
	}
	return 1000 * time.Hour, offer.Exit{}
}

// withFleet runs a set on three slaves of the build v1.
func withFleet(t *testing.T, spec setSpec, script func(*fleet)) {
	f := &fleet{T: t, slaves: map[offer.SlaveID]string{}, copies: map[offer.TaskID]string{}}
	checks := func(_ *rand.Rand, _ *offer.Task, check *offer.Check, _ time.Duration) offer.CheckResult {
		return offer.CheckResult{Kind: check.Kind, Known: true, Succeeded: true}
	}
	cfg := frameworktest.Config{Seed: 1, Slaves: 3, Faults: frameworktest.Calm, Keep: -1, Runs: f.runs, Checks: checks}
	controllertest.Run(f, functionSet, controllertest.Config{Cluster: cfg}, func(c *setCluster) {
		f.c = c
		c.Run(10 * time.Second)
		f.deploy("v1", 0, 1, 2)
		rollOut(c, spec)
		c.Run(time.Hour)
		script(f)
	})
}

func (f *fleet) deploy(build string, slaves ...int) {
	for _, i := range slaves {
		f.slaves[f.world.SlaveID(i)] = build
		f.c.CrashSlave(i, time.Second)
		f.world.Install(i, &sim.Build{Digest: build, Functions: []string{warmcall.Worker, "serve"}})
		f.c.Run(10 * time.Second)
	}
}

// builds counts the live copies by build.
func (f *fleet) builds() map[string]int {
	counts := map[string]int{}
	for _, p := range f.c.Live("a") {
		counts[f.copies[p.Task.ID]]++
	}
	return counts
}

func (f *fleet) rollout() controller.Rollout { return f.c.Object("a").Status[""] }

var fleetSpecs = map[string]setSpec{
	"One":        {Count: 1},
	"Warm":       {Count: 6, Command: warm},
	"Surge":      {Count: 6},
	"NoSurge":    {Count: 6, Unavailable: 1, Surge: -1},
	"OnePerHost": {Count: 3, Unavailable: 1, OnePerHost: true},
}

func TestReplicas_FollowTheBuild(t *testing.T) {
	for name, spec := range fleetSpecs {
		t.Run(name, func(t *testing.T) {
			withFleet(t, spec, func(f *fleet) {
				f.c.Always("the minimum runs", func() bool { return len(f.c.Live("a")) >= spec.Count-spec.Unavailable })
				f.deploy("v2", 0, 1, 2)
				require.False(t, f.rollout().Done)

				awaitDone(f.c, "a")
				require.Equal(t, map[string]int{"v2": spec.Count}, f.builds())
			})
		})
	}
}

func TestReplicas_StayWhenTheBuildDoes(t *testing.T) {
	withFleet(t, setSpec{Count: 6}, func(f *fleet) {
		f.deploy("v1", 0, 1, 2)
		f.c.Run(10 * time.Minute)
		require.Len(t, f.c.Processes("a"), 6)
	})
}

// A deploy to one slave ends wherever the replacements are placed.
func TestReplicas_SettleAfterACanary(t *testing.T) {
	for name, spec := range fleetSpecs {
		t.Run(name, func(t *testing.T) {
			withFleet(t, spec, func(f *fleet) {
				f.c.Always("the update has not stalled", func() bool { return !f.rollout().Stalled })
				f.deploy("v2", f.c.Live("a")[0].Slave)
				awaitDone(f.c, "a")

				for _, p := range f.c.Live("a") {
					require.Equal(t, f.slaves[p.Task.SlaveID], f.copies[p.Task.ID])
				}
			})
		})
	}
}

// The copies that have run the old build for an hour must not pass the trial for the new one.
func TestReplicas_SurviveABrokenBuild(t *testing.T) {
	withFleet(t, setSpec{Count: 6}, func(f *fleet) {
		f.c.Always("six sound copies run", func() bool { return f.builds()["v1"] >= 6 })
		for i := range 3 {
			f.deploy("broken", i)
			f.c.Run(10 * time.Minute)
		}
		require.False(t, f.rollout().Done)
		require.Contains(t, f.rollout().Why, "exited with status 1")

		survivors := map[offer.TaskID]bool{}
		for _, p := range f.c.Live("a") {
			survivors[p.Task.ID] = true
		}
		f.deploy("v1", 0, 1, 2)
		awaitDone(f.c, "a")
		for _, p := range f.c.Live("a") {
			require.True(t, survivors[p.Task.ID], "the rollback has replaced a copy of its own build")
		}
	})
}

func TestReplicas_FollowTheBuildThroughTakeovers(t *testing.T) {
	withFleet(t, setSpec{Count: 6}, func(f *fleet) {
		f.deploy("v2", 0, 1, 2)
		f.c.KillLeader(time.Second)
		f.c.KillControllers(time.Second)
		f.c.Run(20 * time.Second)

		awaitDone(f.c, "a")
		require.Equal(t, map[string]int{"v2": 6}, f.builds())
	})
}
