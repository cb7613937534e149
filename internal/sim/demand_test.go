package sim_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Frameworks with demands keep all rules under all faults, and the seeds reach what D1 to D5 are about.
func TestDemands_UnderFaults(t *testing.T) {
	t.Parallel()
	var states sim.States
	for seed := range tier[uint64](t, 2, 30) {
		states.Add(&run(t, sim.DemandConfig(seed+1)).States)
	}
	want := []sim.State{sim.StateGangGranted, sim.StatePlanServed, sim.StateBackfilled, sim.StatePreemptedByPriority}
	if testenv.Thorough(t) {
		want = append(want, sim.StatePreemptedByRole) // few seeds reach it
	}
	for _, s := range want {
		require.NotContains(t, states.Missing(), s, "%s", s)
	}
}

func TestDemands_ScenarioRepeatsTheRun(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	r := run(t, sim.DemandConfig(2))
	read, err := sim.ParseScenario(strings.NewReader(r.Scenario()), plants.All)
	require.NoError(t, err)
	require.Equal(t, r.Hash, run(t, read).Hash)
}
