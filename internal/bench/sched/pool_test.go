//go:build integration

package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// One gang of two machines runs for 10 minutes, after a boot of one.
func TestPlayPool(t *testing.T) {
	for scaler, minutes := range map[Scaler]float64{Pool: 1 + 10 + 5, PerTask: 1 + 10 + 10, PerCPU: 1 + 10 + 10} {
		run, err := PlayPool(t.Context(), []Job{{Run: 10 * time.Minute, CPUs: 2 * SlaveCPUs}}, 5*time.Minute, scaler)
		require.NoError(t, err)
		assert.InDelta(t, 2*minutes, 60*run.Hours, 1)
		assert.InDelta(t, 68, run.MeanWait.Seconds(), 8)
		assert.Equal(t, []int{2, 0, 0, 0}, []int{run.Machines, run.Killed, run.Leaked, run.Unfinished})
	}
}
