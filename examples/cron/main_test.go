//go:build integration

package main

import (
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/examples/internal/demo"
	"github.com/meros-project/meros/examples/internal/demotest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

type cluster = controllertest.Cluster[Spec, Status]

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func TestLength(t *testing.T) { demotest.MaxLines(t, "cron.go", 140) }

func TestDemo(t *testing.T) {
	testenv.Integration(t) // it waits for real timers
	t.Parallel()
	require.NoError(t, demo.Run(t.Context(), t.Output(), kind, show))
}

const every = 20 * time.Second

// tick runs a job through faults, and returns its status once each due time is counted.
func tick(c *cluster) (s Status) {
	c.Apply("tick", Spec{Command: "tick", Every: every, CatchUp: time.Hour})
	first := c.Object("tick").Updated.Truncate(every)
	c.Always("no due time runs twice", func() bool {
		all, keys := c.Processes("tick"), map[string]bool{}
		for _, p := range all {
			keys[p.Key] = true
		}
		return len(keys) == len(all)
	})
	c.Trouble(3 * time.Minute)
	end := c.Now()
	c.Eventually("each due time is counted once", func() bool {
		s = c.Object("tick").Status
		return s.Last.After(end) && s.Succeeded+s.Failed == int(s.Last.Sub(first)/every)
	})
	return s
}

func TestSimulated_AtMostOnce(t *testing.T) {
	cfg := demotest.Config()
	cfg.Cluster.Faults = frameworktest.AllFaults &^ frameworktest.DatesJump // a schedule follows the date
	cfg.Cluster.FaultEvery = 15 * time.Second
	controllertest.Run(t, kind, cfg, func(c *cluster) { tick(c) })
}

func TestSimulated_ExactlyOnceAcrossFailovers(t *testing.T) {
	cfg := demotest.Config()
	cfg.Cluster.Faults, cfg.Cluster.FaultEvery = frameworktest.LeaderDies, 30*time.Second
	cfg.NoLosses, cfg.NoDrains = true, true
	controllertest.Run(t, kind, cfg, func(c *cluster) {
		s := tick(c)
		require.Zero(t, s.Failed)
		require.Len(t, c.Processes("tick"), s.Succeeded)
	})
}

func TestSimulated_BoundsItsCatchUp(t *testing.T) {
	controllertest.Run(t, kind, controllertest.Config{}, func(c *cluster) {
		c.Apply("tick", Spec{Command: "tick", Schedule: "* * * * *", CatchUp: 8 * time.Minute})
		c.Always("runs are limited", func() bool { return len(c.Live("tick")) <= maxRuns })
		c.KillControllers(time.Hour)
		c.Run(time.Hour + 30*time.Second)
		require.Equal(t, 8, c.Object("tick").Status.Succeeded)
	})
}

func TestValidate_RefusesOnlyANewMalformedSchedule(t *testing.T) {
	spec := &Spec{Command: "true", Schedule: "*-5 * * * *"}
	require.ErrorContains(t, validate(nil, spec), "has no first value")
	require.NoError(t, validate(spec, spec))
}

func TestPass_WaitsForTheLocalTime(t *testing.T) {
	now := time.Date(2030, 7, 1, 0, 40, 0, 0, time.UTC)
	o := &controller.Object[Spec, Status]{Updated: now, Spec: Spec{Schedule: "0 3 * * *", Zone: "Europe/Berlin"}}
	edits, err := controllertest.Pass(t, kind, o, controllertest.Input{Now: now})
	require.NoError(t, err)
	require.Equal(t, controllertest.Edits{Wake: 20 * time.Minute}, edits)
}

func TestPass_RepeatsNoRunAfterARestore(t *testing.T) {
	at := func(hour, minute int) time.Time { return time.Date(2030, 7, 1, hour, minute, 0, 0, time.UTC) }
	backup := controller.Object[Spec, Status]{Spec: Spec{Command: "bill", Every: time.Hour, CatchUp: time.Hour}, Status: Status{Last: at(1, 0)}}
	pass := func(o *controller.Object[Spec, Status], now, restored time.Time) controllertest.Edits {
		edits, err := controllertest.Pass(t, kind, o, controllertest.Input{Now: now, Restored: restored})
		require.NoError(t, err)
		return edits
	}
	require.Len(t, pass(new(backup), at(2, 6), time.Time{}).Starts, 1, "after a mere outage")

	o, restored := new(backup), at(2, 5)
	for _, now := range []time.Time{at(2, 6), at(2, 59)} {
		edits := pass(o, now, restored)
		require.Empty(t, edits.Starts)
		require.Equal(t, "has skipped its run of 2030-07-01T02:00:00Z", edits.Problems[0].Message)
	}

	edits := pass(o, at(3, 0), restored)
	require.Len(t, edits.Starts, 1)
	require.Empty(t, edits.Problems)
}

func TestPass_GoesOnBesideRunsOnASilentSlave(t *testing.T) {
	now := time.Date(2030, 7, 1, 2, 0, 0, 0, time.UTC)
	for state, starts := range map[offer.State]int{offer.Running: 0, offer.Unreachable: 1} {
		in := controllertest.Input{Now: now}
		for i := range maxRuns {
			in.Tasks = append(in.Tasks, controller.Task{Key: strconv.Itoa(i), Status: offer.Status{State: state}})
		}
		o := &controller.Object[Spec, Status]{Updated: now.Add(-time.Minute), Spec: Spec{Command: "bill", Every: time.Hour, CatchUp: time.Hour}}
		edits, err := controllertest.Pass(t, kind, o, in)
		require.NoError(t, err)
		require.Len(t, edits.Starts, starts, state)
		require.Empty(t, edits.Stops, "they may still succeed")
	}
}
