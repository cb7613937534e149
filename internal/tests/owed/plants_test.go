package owed

import (
	"slices"
	"strings"
	"testing"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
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

// ignoresPriorities takes every running task for one of the lowest priority.
func ignoresPriorities() *sim.Plant {
	return &sim.Plant{Name: "priorities-ignored", MasterEvent: func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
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
				op.Tasks[j].Priority = -1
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
