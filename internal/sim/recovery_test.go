package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Work ends although one slave never returns and another fails every task, and T16 notices a master
// that waits too long for the dead one.
func TestRecovery_LastingFaults(t *testing.T) {
	t.Parallel()
	caught := 0
	for seed := range uint64(6) {
		cfg := Config{Seed: seed, Slaves: 4, Tasks: 20, Trouble: time.Minute, Lasting: time.Minute, Faults: FaultVanish | FaultBroken}
		r := Run(cfg)
		require.Nil(t, r.Violation, "seed %d", seed)
		require.Equal(t, 2, r.Faults)

		cfg.Plant = waitsForClosed()
		if Run(cfg).Breaks() {
			caught++
		}
	}
	require.Positive(t, caught)
}
