package marathon_test

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// The broken release never passes its check and is never killed, so it keeps every place that it gets.
// Each slave in turn is lost for a while.
func TestSuccessor_FindsAPlace(t *testing.T) {
	for name, placement := range map[string]map[string]any{
		"Unique":    {"constraints": [][]string{{"hostname", "UNIQUE"}}},
		"FixedPort": {"requirePorts": true, "portDefinitions": []any{map[string]any{"port": 31000}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, frameworktest.Config{Seed: 1, Masters: 1, Slaves: 3})
			deploy := func(path string) {
				check := map[string]any{"path": path, "intervalSeconds": 5, "gracePeriodSeconds": 0, "maxConsecutiveFailures": 0}
				app := map[string]any{"id": "/web", "cmd": "serve", "healthChecks": []any{check}, "instances": 3}
				maps.Copy(app, placement)
				s.put(app)
			}
			servingHosts := func() int {
				app, _ := s.m.App("/web")
				var hosts []string
				for _, task := range app.Tasks {
					if task.Available && s.running(task.ID) {
						require.NotContains(t, hosts, task.Host)
						hosts = append(hosts, task.Host)
					}
				}
				return len(hosts)
			}

			deploy("/")
			s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
			deploy("/broken")
			s.c.Run(time.Minute)

			for slave := range 3 {
				s.c.CutSlave(slave, 3*time.Minute)
				s.c.Until(3*time.Minute, func() bool { return servingHosts() == 2 })
				s.c.Until(4*time.Minute, func() bool { return servingHosts() == 3 })
			}
		})
	}
}

// The cluster has one spare place. Old instances keep crashing, each after its own time. The fix fails
// once, and then needs 100 s to start.
func TestSuccessor_ASlowFixIsDeployedOnAFullCluster(t *testing.T) {
	fixes := 0
	runs := func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.Command.Value == "old" {
			return time.Duration(30+r.IntN(30)) * time.Second, offer.Exit{Code: 1}
		}
		if fixes++; fixes == 1 {
			return time.Second, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}
	s := serve(t, frameworktest.Config{Seed: 1, Masters: 1, Faults: frameworktest.Calm, Runs: runs,
		SlaveGroups: []frameworktest.SlaveGroup{zoneOf(0, 5, 1)}})
	s.put(map[string]any{"id": "/web", "cmd": "old", "cpus": 1, "instances": 4})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 4) })

	from := s.c.Now()
	s.put(map[string]any{"id": "/web", "cmd": "fix", "upgradeStrategy": map[string]any{"minUptimeSeconds": 100}})
	s.c.Until(11*time.Minute, func() bool { return s.serves("/web", 4) })
	t.Log("deployed after", s.c.Now().Sub(from))
	require.LessOrEqual(t, fixes, 4+2, "beyond the four that stay, one has failed and one has given way")
}
