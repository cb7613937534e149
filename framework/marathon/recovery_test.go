package marathon_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

func TestRecovery_DeadMachineIsReplacedByDefault(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 3})
	s.c.Run(5 * time.Second) // until all slaves have registered
	s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 3})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
	s.c.Run(time.Minute)
	s.c.CrashSlave(0, 24*time.Hour)
	died := s.c.Now()
	s.c.Until(25*time.Second, func() bool { return len(s.f.Processes()) == 4 })
	t.Log("replaced after", s.c.Now().Sub(died))
}

func TestRecovery_InstancesLeaveBrokenSlave(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 2, Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.SlaveID == "s-1" {
			return 10 * time.Millisecond, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}})
	s.c.Run(5 * time.Second)
	s.put(map[string]any{"id": "/bad-a", "cmd": "serve", "cpus": 0.1, "mem": 16, "instances": 2})
	s.c.Until(20*time.Second, func() bool { return s.serves("/bad-a", 2) && len(s.f.Processes()) > 2 })
	s.c.Run(time.Minute)
	require.Len(t, s.f.Processes(), 3, "one instance has failed once")
}
