package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Work ends although one slave never returns and another fails every task, and T16 notices a master
// that waits too long for the dead one.
func TestRecovery_LastingFaults(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	caught := 0
	for seed := range uint64(6) {
		cfg := Config{Seed: seed, Slaves: 4, Tasks: 20, Trouble: time.Minute, Lasting: time.Minute, Faults: FaultVanish | FaultBroken}
		r := Run(cfg)
		require.Nil(t, r.Violation, "seed %d", seed)
		require.Equal(t, 2, r.Faults)

		cfg.Plant = &Plant{Name: "waits-for-closed", Rules: "T16", Master: func(cfg *mastercore.Config) { cfg.ReconnectTimeout = 10 * time.Minute }}
		if Run(cfg).Breaks() {
			caught++
		}
	}
	require.Positive(t, caught)
}

// Eight of 15 slaves die. After its hold the master marks one every 15 s, and goes on at that rate
// when they are no longer the majority. That excuses no master that holds on after slaves return.
func TestT16_RateLimitOutlastsTheMajority(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		percent, returning int
		hold, length       time.Duration
		broken             bool
	}{
		"MarkedOneByOne": {percent: 50, hold: time.Minute, length: 5 * time.Minute},
		"HeldTooLong":    {percent: 10, returning: 2, hold: time.Hour, length: 2 * time.Minute, broken: true},
	} {
		t.Run(name, func(t *testing.T) {
			plant := &Plant{Name: name, Master: func(cfg *mastercore.Config) { cfg.BrakePercent, cfg.BrakeHold = tc.percent, tc.hold }}
			w := New(Config{Seed: 5, Masters: 1, Slaves: 15, Frameworks: 1, Tasks: 100, Runs: long, Faults: NoFaults, Plant: plant})
			w.frameworks[0].user.(*program).goal = 100
			w.until(epoch.Add(2 * time.Minute))
			w.calm, w.healed = true, w.ns
			dead := w.slaves[7:]
			for _, s := range dead {
				s.reboot()
				s.away, s.vanished = true, true
			}
			for i := range tc.length / (10 * time.Second) {
				w.until(w.now.Add(10 * time.Second))
				w.history.checkRecovery()
				if i == 2 {
					for _, s := range dead[:tc.returning] {
						s.away, s.vanished = false, false
						s.restart()
					}
				}
			}
			if !tc.broken {
				require.Nil(t, w.failed)
				return
			}
			require.NotNil(t, w.failed)
			require.Equal(t, "T16", w.failed.Rule, "%v", w.failed)
		})
	}
}
