package marathon_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// serveCrashes starts an app with three good instances, whose IDs it returns. The command "crash"
// fails after the lifetime.
func serveCrashes(t *testing.T, cfg frameworktest.Config, lifetime time.Duration) (s *service, good []string) {
	cfg.Seed = 1
	cfg.Runs = func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.Command.Value == "crash" {
			return lifetime, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}
	s = serve(t, cfg)
	s.put(map[string]any{"id": "/web", "cmd": "serve", "cpus": 0.1, "instances": 3, "maxLaunchDelaySeconds": 1})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })

	app, _ := s.m.App("/web")
	for _, task := range app.Tasks {
		good = append(good, task.ID)
	}
	return s, good
}

func (s *service) requireRunning(ids []string) {
	for _, id := range ids {
		require.True(s.t, s.running(id), "%s was stopped", id)
	}
}

// The report of a crash waits for the slave's disk until after the minimum uptime.
func TestEarlyCrash_OnASlowDiskDisplacesNothing(t *testing.T) {
	for _, lifetime := range []time.Duration{time.Millisecond, 1500 * time.Millisecond} {
		t.Run(fmt.Sprint(lifetime), func(t *testing.T) {
			s, good := serveCrashes(t, frameworktest.Config{Masters: 1, Slaves: 3, Faults: frameworktest.SlowDisks}, lifetime)
			s.put(map[string]any{"id": "/web", "cmd": "crash"})
			s.c.Trouble(30 * time.Minute)

			require.Greater(t, len(s.f.Processes()), 100, "crashes")
			s.requireRunning(good)
		})
	}
}

// The minimum uptime passes while a node is down. A sound release must still be deployed.
func TestEarlyCrash_DuringAnOutageDisplacesNothing(t *testing.T) {
	outages := map[string]func(*service){
		"Slave":  func(s *service) { s.c.CrashSlave(0, 4*time.Second) },
		"Master": func(s *service) { s.c.KillLeader(4 * time.Second) },
		"OneNodeWithBoth": func(s *service) {
			s.c.KillLeader(time.Second)
			s.c.CrashSlave(0, 10*time.Second)
		},
		"MarathonReturnsLast": func(s *service) {
			s.c.KillLeader(time.Second)
			s.c.After(100*time.Millisecond, func() { s.c.Part(8*time.Second, s.f.Node()) })
		},
		"SlaveAndMaster": func(s *service) {
			s.c.CrashSlave(0, 6*time.Second)
			s.c.After(500*time.Millisecond, func() { s.c.KillLeader(2 * time.Second) })
		},
		"SlaveAndMarathon": func(s *service) {
			s.c.CrashSlave(0, 6*time.Second)
			s.c.After(500*time.Millisecond, func() { s.f.Restart(s.next()) })
		},
	}
	for name, outage := range outages {
		t.Run(name, func(t *testing.T) {
			s, good := serveCrashes(t, frameworktest.Config{Masters: 1, Slaves: 1, Faults: frameworktest.Calm}, time.Second)
			release := func(cmd string) {
				s.put(map[string]any{"id": "/web", "cmd": cmd})
				s.c.Until(time.Minute, func() bool { return s.deploying("/web", 6) })
				outage(s)
				s.c.Run(30 * time.Second)
			}

			release("crash")
			s.requireRunning(good)
			app, _ := s.m.App("/web")
			require.False(t, app.VersionAvailable)

			s.rollBackAndSettle("/web", 3)
			release("fix")
			require.True(t, s.serves("/web", 3), s.m.Describe())
			require.False(t, slices.ContainsFunc(good, s.running))
		})
	}
}

func (s *service) deploying(id string, running int) bool {
	app, _ := s.m.App(id)
	return app.TasksRunning == running && len(app.Deployments) > 0
}

func (s *service) rollBackAndSettle(id string, n int) {
	app, _ := s.m.App(id)
	_, err := s.ask(marathon.Request{Do: marathontypes.Cancel, ID: app.Deployments[0].ID})
	require.NoError(s.t, err)
	s.c.Until(time.Minute, func() bool { return s.serves(id, n) })
}
