package sim_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// Slaves that lend keep all rules under all faults.
func TestLending_UnderFaults(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	var loans, evictions int
	for seed := range tier[uint64](t, 4, 6) {
		counts := run(t, sim.LendConfig(seed+1)).Counts
		loans += counts.Loans
		evictions += counts.Evictions
	}
	require.Positive(t, loans)
	require.Positive(t, evictions)
}

func TestLending_ASlaveThatDoesNotEvictIsFound(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	blind := func(_ string, ev slavecore.Event) (slavecore.Event, bool) {
		if m, ok := ev.(slavecore.Measured); ok {
			m.TotalMem *= 4
			return m, true
		}
		return ev, true
	}
	for seed := range uint64(12) {
		cfg := sim.LendConfig(seed + 1)
		cfg.Plant = &sim.Plant{Name: "blind", SlaveEvent: blind}
		if v := sim.Run(cfg).Violation; v != nil {
			require.ErrorContains(t, v, "D8")
			return
		}
	}
	require.Fail(t, "no seed has found the bug")
}

// R1 leaves out loans, and nothing else. A machine's reserved cpus count once.
func TestLending_FirmWorkBeyondASlaveIsFound(t *testing.T) {
	t.Parallel()
	reserving := sim.Machine{Resources: resource.Must("cpus:2;cpus(idle):1;mem:4096;disk:4096;ports:[31000-31099]")}
	for _, machines := range [][]sim.Machine{nil, {reserving, reserving}} {
		cfg := sim.LendConfig(1)
		cfg.Machines = machines
		cfg.Plant = &sim.Plant{Name: "boastful", Slave: func(c *slavecore.Config) {
			c.Slave.Resources = c.Slave.Resources.Add(resource.Must("cpus:8"))
		}}
		v := sim.Run(cfg).Violation
		require.NotNil(t, v)
		require.ErrorContains(t, v, "runs more than it has")
	}
}

// An overstater is an allocator that tells the planner of twice what each role has consumed.
type overstater struct{ *allocator.Hierarchical }

func (o overstater) Usage(role string) allocator.Usage {
	u := o.Hierarchical.Usage(role)
	u.Consumed = u.Consumed.Add(u.Consumed)
	return u
}

// D4 excuses an eviction for a role's limit only if the role is over it.
func TestLending_AnEvictionWithinTheLimitIsFound(t *testing.T) {
	t.Parallel()
	plant := &sim.Plant{Name: "overstates", Master: func(c *mastercore.Config) {
		c.Allocator = overstater{c.Allocator.(*allocator.Hierarchical)}
	}}
	for seed := range uint64(60) { // the first finds it, unless a change to a core has shifted its course
		cfg := sim.LendConfig(seed + 7)
		cfg.Plant = plant
		v := sim.Run(cfg).Violation
		if v != nil && strings.Contains(v.Error(), "which is within it") {
			return
		}
	}
	require.Fail(t, "no seed has found the bug")
}
