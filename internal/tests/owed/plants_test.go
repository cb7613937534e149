package owed

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
)

// Each bug in the choice of victims is found in a random world that is sound without it. The seed is
// the first that finds it; after a change to the worlds, a later one may.
func TestPlantedBugs(t *testing.T) {
	const tries = 300
	for _, tc := range []struct {
		plant func() *sim.Plant
		seed  uint64
		says  string
	}{
		{plants.All["gang-split"], 1, "the rest of the gang"},
		{plants.All["budget-ignored"], 71, "falls below its budget"},
		{plants.All["preempts-unasked"], 14, "the priorities of role"},
		{plants.All["preempts-in-vain"], 52, "it still cannot start"},
		{ignoresPriorities, 2, "does not reach all of them"},
		{halvesFairShares, 90, "does not reach all of them"},
		{doublesFairShares, 13, "has been owed"},
	} {
		t.Run(tc.plant().Name, func(t *testing.T) {
			for seed := tc.seed; seed < tc.seed+tries; seed++ {
				f := play(generate(seed), tc.plant()).failed
				if f != nil && strings.Contains(f.text, tc.says) && play(generate(seed), nil).failed == nil {
					t.Logf("seed %d: %v", seed, f)
					return
				}
			}
			t.Errorf("none of %d worlds finds the bug", tries)
		})
	}
}

// A plan that yields to plain offers excuses a wait only if time limits do bound it.
func TestPlantedBugs_PlanWithoutBound(t *testing.T) {
	timed := readWorld(t, "testdata/plan-yields-to-plain-offers.world")
	untimed := timed.clone()
	for i := range untimed.work {
		untimed.work[i].limited = false
	}
	require.Nil(t, play(untimed, nil).failed)

	r := play(untimed, imaginesLimits(timed))
	require.NotNil(t, r.failed)
	assert.Contains(t, r.failed.text, "has yielded to holds")
	assert.Contains(t, r.report(), "do not use the queue have had their turn")
}

// imaginesLimits has the master plan with the time limits of another world.
func imaginesLimits(w *world) *sim.Plant {
	plant := changesTasks("limits-imagined", func(t *offer.Task) { t.MaxCompletion = w.work[workOf(string(t.ID))].timeLimit() })
	onTasks := plant.MasterEvent
	plant.MasterEvent = func(master string, ev mastercore.Event) (mastercore.Event, bool) {
		received, _ := ev.(mastercore.Received)
		demands, ok := received.Message.(*message.Demands)
		if !ok {
			return onTasks(master, ev)
		}

		changed := *demands
		changed.Declare = slices.Clone(demands.Declare)
		for i := range changed.Declare {
			d := &changed.Declare[i]
			d.MaxDuration = w.work[workOf(string(d.ID))].timeLimit()
		}
		received.Message = &changed
		return received, true
	}
	return plant
}

// ignoresPriorities takes every running task for one of the lowest priority.
func ignoresPriorities() *sim.Plant {
	return changesTasks("priorities-ignored", func(t *offer.Task) { t.Priority = -1 })
}

// changesTasks has the master misread the tasks that it launches.
func changesTasks(name string, change func(*offer.Task)) *sim.Plant {
	return &sim.Plant{Name: name, MasterEvent: func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
		received, _ := ev.(mastercore.Received)
		accept, ok := received.Message.(*message.Accept)
		if !ok {
			return ev, true
		}

		changed := *accept
		changed.Operations = slices.Clone(accept.Operations)
		for i := range changed.Operations {
			op := &changed.Operations[i]
			op.Tasks = slices.Clone(op.Tasks)
			for j := range op.Tasks {
				change(&op.Tasks[j])
			}
		}
		received.Message = &changed
		return received, true
	}}
}

// scaledShares is an allocator that reports wrong fair shares.
type scaledShares struct {
	*allocator.Hierarchical
	factor float64
}

func (a scaledShares) Usage(role string) allocator.Usage {
	u := a.Hierarchical.Usage(role)
	u.FairShare *= a.factor
	return u
}

func scalesFairShares(name string, factor float64) *sim.Plant {
	return &sim.Plant{Name: name, Master: func(cfg *mastercore.Config) {
		cfg.Allocator = scaledShares{cfg.Allocator.(*allocator.Hierarchical), factor}
	}}
}

// With larger shares, too few tasks are victims; with smaller ones, tasks within their share are.
func doublesFairShares() *sim.Plant { return scalesFairShares("shares-too-large", 2) }
func halvesFairShares() *sim.Plant  { return scalesFairShares("shares-too-small", 0.5) }
