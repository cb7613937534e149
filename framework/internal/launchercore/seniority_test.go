package launchercore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Workflows that were submitted minutes apart wake together, in any order.
func TestSeniority_OldWorkflowsShareDemands(t *testing.T) {
	const workflows = 3000
	c, err := New(core.Config{})
	require.NoError(t, err)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c.Step(now, Subscribed{Demands: true}, nil)
	for i := range workflows {
		place := 1 + i*1009%workflows
		step := core.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint(place)), Function: "f", Resources: resource.Must("cpus:1")}}
		c.Step(now, Restored{Task: &step, Gated: true, Seniority: Seniority{uint64(place), time.Duration(workflows-place) * time.Minute}}, nil)
	}
	require.NoError(t, c.Check())
	require.Equal(t, manyDemands, len(c.demands.byID))
	for _, d := range c.demands.byID {
		for u := d.head; u.next != nil; u = u.next {
			require.Less(t, u.place(), u.next.place())
		}
	}
}

// The tasks of a set with limits share a demand across lanes, so its last task may not be of its lane.
func TestSeniority_EndedDemandLeavesItsLane(t *testing.T) {
	c, err := New(core.Config{})
	require.NoError(t, err)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c.Step(now, Subscribed{Demands: true}, nil)
	submit := func(id offer.TaskID, set string, s Seniority) {
		call := core.Task{Task: offer.Task{ID: id, Function: "f", Resources: resource.Must("cpus:1")}, Set: set}
		if set != "" {
			call.Constraints = []core.Constraint{{Field: "hostname", Op: core.Unique}}
		}
		c.Step(now, Restored{Task: &call, Gated: true, Seniority: s}, nil)
	}

	submit("step", "spread", Seniority{Place: 1})
	submit("call", "spread", Seniority{})
	require.Len(t, c.demands.byID, 1)
	c.Step(now, Killed{ID: "step"}, nil)
	c.Step(now, Killed{ID: "call"}, nil)
	require.Empty(t, c.demands.byID)

	submit("next", "", Seniority{Place: 2})
	require.Len(t, c.demands.byID, 1)
	require.NoError(t, c.Check())
}
