package cloud_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
)

func (r *rig) set(p pool.Pool) {
	r.Helper()
	require.NoError(r, p.Validate())
	require.NoError(r, r.driver.Set(p))
}

func TestPool_LoweredLimitRemovesMachinesWhileWorkIsQueued(t *testing.T) {
	cheap := poolOf(3, small)
	cheap.MaxCostPerHour = 1
	for name, c := range map[string]struct {
		then pool.Pool
		left int
	}{"Max": {poolOf(1, small), 1}, "Cost": {cheap, 1}, "Zero": {poolOf(0, small), 0}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, poolOf(3, small))
			r.submit(20, 4, time.Minute)
			r.runs(3)
			r.set(c.then)
			r.pass(5 * time.Second)
			assert.Equal(t, []string{"pool-over-limit"}, r.problems())
			r.pass(80 * time.Second)
			assert.Len(t, r.cloud.Running(), c.left)
			assert.Equal(t, c.left, r.world.Running())
			assert.Equal(t, 3, r.done)
			assert.Zero(t, r.cloud.Killed)
			assert.Empty(t, r.problems())
		})
	}
}

func TestPool_RaisedLimitPutsSurplusMachinesBackToWork(t *testing.T) {
	r := newRig(t, poolOf(3, small))
	r.submit(3, 3, time.Hour)
	r.runs(3)
	r.set(poolOf(1, small))
	r.pass(5 * time.Second)
	r.submit(3, 1, time.Hour)
	r.pass(2 * time.Minute)
	assert.Equal(t, 4, r.world.Running())
	r.set(poolOf(3, small))
	r.runs(6)
	assert.Len(t, r.cloud.Instances, 3)
}

func TestPool_LoweredLimitGivesUpBootingMachines(t *testing.T) {
	r := newRig(t, poolOf(3, small))
	r.submit(3, 4, time.Hour)
	r.pass(10 * time.Second)
	require.Len(t, r.cloud.Running(), 3)
	r.set(poolOf(1, small))
	r.pass(10 * time.Second)
	assert.Len(t, r.cloud.Running(), 1)
}

func TestPool_PlanNamesSurplusMachines(t *testing.T) {
	r := newRig(t, poolOf(3, small))
	r.submit(3, 4, time.Hour)
	r.runs(3)
	r.pass(5 * time.Second)
	plan, err := r.driver.Core.Plan(poolOf(1, small))
	require.NoError(t, err)
	assert.Empty(t, plan.Remove)
	assert.Len(t, plan.Surplus, 2)
	assert.InDelta(t, small.Price, plan.CostPerHour, 1e-9)
}
