package marathon_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
)

func uniqueApp(cmd string) map[string]any {
	return map[string]any{"id": "/web", "cmd": cmd, "instances": 3, "constraints": [][]string{{"hostname", "UNIQUE"}},
		"upgradeStrategy": map[string]any{"maximumOverCapacity": 0}}
}

func (s *service) hosts() (slaves []int) {
	for _, p := range s.f.Processes() {
		if p.Ended.IsZero() {
			slaves = append(slaves, p.Slave)
		}
	}
	slices.Sort(slaves)
	return slaves
}

func TestOverlap_ForcedCancelLeavesNoPair(t *testing.T) {
	for seed := uint64(1); seed <= 4; seed++ {
		s := serve(t, frameworktest.Config{Seed: seed, Masters: 1, Slaves: 3})
		s.put(uniqueApp("v1"))
		s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
		s.put(uniqueApp("v2"))
		s.c.Until(time.Minute, func() bool {
			require.GreaterOrEqual(t, s.c.Running(), 3)
			return len(s.f.Processes()) == 5 // the first old instance has gone
		})

		_, err := s.ask(marathon.Request{Do: marathon.Cancel, ID: s.m.Deployments()[0].ID, Force: true})
		require.NoError(t, err)
		s.c.Run(time.Minute)
		require.Equal(t, []int{0, 1, 2}, s.hosts(), "seed %d", seed)
	}
}

// The only free slave is slow to reach the new master.
func TestOverlap_WaitsForSlavesAfterAFailover(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 4})
	s.put(uniqueApp("v1"))
	s.c.Run(time.Minute)
	free := slices.IndexFunc([]int{0, 1, 2, 3}, func(n int) bool { return !slices.Contains(s.hosts(), n) })

	s.c.CutSlave(free, 22*time.Second)
	s.c.KillLeader(time.Minute)
	s.put(uniqueApp("v2"))
	s.c.Until(5*time.Minute, func() bool {
		require.Equal(t, s.hosts(), slices.Compact(s.hosts()))
		return s.serves("/web", 3)
	})
}

func TestOverlap_CommandCheckOnAChosenPort(t *testing.T) {
	s := serve(t, frameworktest.Config{Masters: 1, Slaves: 3})
	check := map[string]any{"protocol": "COMMAND", "intervalSeconds": 5, "timeoutSeconds": 2,
		"command": map[string]any{"value": "curl http://127.0.0.1:$PORT0/"}}
	for _, cmd := range []string{"v1", "v2"} {
		app := uniqueApp(cmd)
		app["healthChecks"] = []any{check}
		s.put(app)
		s.c.Until(5*time.Minute, func() bool { return s.serves("/web", 3) })
	}
	require.Len(t, s.f.Processes(), 6)
	require.Equal(t, []int{0, 1, 2}, s.hosts())
}
