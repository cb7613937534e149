package marathon_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// The report of a crash waits for the slave's disk until after the minimum uptime.
func TestSlowDisk_ACrashedInstanceDisplacesNothing(t *testing.T) {
	for _, lifetime := range []time.Duration{time.Millisecond, 1500 * time.Millisecond} {
		t.Run(fmt.Sprint(lifetime), func(t *testing.T) {
			runs := func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
				if task.Command.Value == "crash" {
					return lifetime, offer.Exit{Code: 1}
				}
				return forever(r, task)
			}
			s := serve(t, frameworktest.Config{Seed: 1, Masters: 1, Slaves: 3, Faults: frameworktest.SlowDisks, Runs: runs})
			s.put(map[string]any{"id": "/web", "cmd": "serve", "cpus": 0.1, "instances": 3, "maxLaunchDelaySeconds": 1})
			s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
			good, _ := s.m.App("/web")

			s.put(map[string]any{"id": "/web", "cmd": "crash"})
			s.c.Trouble(30 * time.Minute)

			require.Greater(t, len(s.f.Processes()), 100, "crashes")
			for _, task := range good.Tasks {
				require.True(t, s.running(task.ID), "%s was stopped", task.ID)
			}
		})
	}
}
