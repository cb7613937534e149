package marathon_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
)

// release gives the two instances of /web a command.
func (s *checkedService) release(cmd string) {
	check := map[string]any{"protocol": s.protocol, "gracePeriodSeconds": 60}
	s.put(map[string]any{"id": "/web", "cmd": cmd, "cpus": 0.1, "instances": 2, "healthChecks": []any{check}})
}

// listenAfter20s lets the command "crash" stop answering after 45 s.
func (s *checkedService) listenAfter20s(p frameworktest.Process) bool {
	age := s.c.Now().Sub(p.Began)
	crashed := p.Task.Command.Value == "crash" && age > 45*time.Second
	return age > 20*time.Second && !crashed
}

// deployed returns how long it takes until /web has no deployment.
func (s *checkedService) deployed() time.Duration {
	from := s.c.Now()
	s.c.Until(10*time.Minute, func() bool { return s.serves("/web", 2) })
	return s.c.Now().Sub(from)
}

func TestTrial_ACrashingReleaseReplacesNothing(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.release("v1")
		s.deployed()

		s.release("crash")
		s.c.Run(10 * time.Minute)
		require.Greater(t, len(s.f.Processes()), 6, "later instances are on trial too")
		for _, old := range s.f.Processes()[:2] {
			require.Zero(t, old.Ended)
		}
	})
}

func TestTrial_ARollbackWaitsForIt(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.put(map[string]any{"id": "/web", "cmd": "v1", "instances": 0, "upgradeStrategy": map[string]any{"rollbackAfterSeconds": 45}})
		for _, cmd := range []string{"v1", "v2", "crash"} {
			s.release(cmd)
			require.Less(t, s.deployed(), 160*time.Second)
		}
		a, _ := s.m.App("/web")
		require.Equal(t, "v2", a.Cmd)
	})
}

// The first probe counts as a failure, and a recheck undoes that.
func TestTrial_ARollbackWaitsWithoutAGracePeriodToo(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = func(p frameworktest.Process) bool { return s.c.Now().Sub(p.Began) > 25*time.Second }
		check := map[string]any{"protocol": s.protocol, "gracePeriodSeconds": 1}
		for _, cmd := range []string{"v1", "v2"} {
			s.put(map[string]any{"id": "/web", "cmd": cmd, "instances": 2, "healthChecks": []any{check},
				"upgradeStrategy": map[string]any{"rollbackAfterSeconds": 45}})
			s.deployed()
		}
		a, _ := s.m.App("/web")
		require.Equal(t, "v2", a.Cmd)
	})
}

func TestTrial_SurvivesATakeover(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.release("v1")
		s.deployed()

		for _, cmd := range []string{"crash", "v2"} {
			require.Zero(t, s.f.Processes()[0].Ended)
			s.release(cmd)
			s.c.Run(25 * time.Second)
			s.f.Restart(s.nextProcess())
			s.c.Run(90 * time.Second)
		}
		require.True(t, s.serves("/web", 2), "a good release goes on")
	})
}

func TestTrial_DelaysOnlyAnUnprovenUpgrade(t *testing.T) {
	const soon, afterATrial = 40 * time.Second, 115 * time.Second
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.release("v1")
		require.Less(t, s.deployed(), soon, "a new app")
		first, _ := s.m.App("/web")

		s.release("v2")
		require.Less(t, s.deployed(), afterATrial)
		s.setPassing(false)
		s.await("web", 0)
		s.passes = s.listenAfter20s
		require.Less(t, s.await("web", 2), 11*time.Second, "its instances get rechecks")

		s.put(map[string]any{"id": "/web", "version": first.Version})
		require.Less(t, s.deployed(), soon, "a rollback")

		s.passes = func(p frameworktest.Process) bool { return p.Task.Command.Value == "fix" && s.listenAfter20s(p) }
		s.await("web", 0)
		s.release("fix")
		require.Less(t, s.deployed(), soon, "a fix for an app that is down")
	})
}

// The manual gives these times.
func TestTrial_LengthOfAGoodUpgrade(t *testing.T) {
	for _, tc := range []struct {
		interval int
		strategy map[string]any
		seconds  float64
	}{
		{60, map[string]any{}, 80},
		{300, map[string]any{}, 80},
		{10, map[string]any{}, 30},
		{1, map[string]any{}, 5},
		{60, map[string]any{"minUptimeSeconds": 0}, 5},
	} {
		s := serveChecked(t, "HTTP", 1)
		s.passes = func(p frameworktest.Process) bool { return s.c.Now().Sub(p.Began) >= 2*time.Second }
		deploy := func(cmd string) time.Duration {
			s.put(map[string]any{"id": "/web", "cmd": cmd, "cpus": 0.1, "instances": 2, "upgradeStrategy": tc.strategy,
				"healthChecks": []any{map[string]any{"intervalSeconds": tc.interval}}})
			return s.deployed()
		}

		deploy("v1")
		require.InDelta(t, tc.seconds+3, deploy("v2").Seconds(), 3, "%+v", tc)
	}
}

// The release passes its first probe, and every later one fails.
func TestTrial_AReleaseThatBreaksInServiceReplacesNothing(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = func(p frameworktest.Process) bool {
			return p.Task.Command.Value == "v1" || s.c.Now().Sub(p.Began) < 30*time.Second
		}
		s.release("v1")
		s.deployed()

		s.release("breaks")
		s.c.Run(10 * time.Minute)
		for _, old := range s.f.Processes()[:2] {
			require.Zero(t, old.Ended)
		}
	})
}

// No release lasts until the end of its trial.
func TestTrial_QuickReleasesOfASlowStarterAllServe(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = func(p frameworktest.Process) bool { return s.c.Now().Sub(p.Began) >= 80*time.Second }
		s.release("v1")
		s.deployed()

		for n := range 3 {
			s.release(fmt.Sprint("v", n+2))
			s.c.Run(2 * time.Minute)
			require.Equal(t, 4, s.available("web"), "two of the first version, and two of this one")
		}
	})
}

// An upgrade that waits for its trial is not blocked, so its constraints stay in force.
func TestTrial_KeepsConstraints(t *testing.T) {
	for name, tc := range map[string]struct {
		constraints   string
		perZone, most int // slaves in a zone; instances on a slave
		cpus          []int
	}{
		"UniqueWithSpareHosts":  {"hostname:UNIQUE", 2, 1, []int{8, 8, 8}},
		"GroupByOnAFullCluster": {"zone:GROUP_BY:3", 1, 2, []int{2, 2, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveZones(t, tc.perZone, tc.cpus...)
			app := zonedApp(4, tc.constraints)
			app["healthChecks"] = []any{map[string]any{}}
			s.deploy(app)

			s.restart()
			s.c.Until(4*time.Minute, func() bool {
				bySlave := map[int]int{}
				for _, p := range s.f.Processes() {
					if p.Ended.IsZero() {
						bySlave[p.Slave]++
						require.LessOrEqual(t, bySlave[p.Slave], tc.most)
					}
				}
				return len(s.m.Deployments()) == 0
			})
			require.NotContains(t, s.spread(), 0)
		})
	}
}

// A spare would run a single instance twice, and a short outage would start one for every instance.
func TestHealth_NoSpareBeforeAKill(t *testing.T) {
	withBothChecks(t, 2, func(t *testing.T, s *checkedService) {
		s.deploy("web", 1, map[string]any{})
		s.await("web", 1)
		s.setPassing(false)
		s.await("web", 0)

		s.c.Run(90 * time.Second)
		require.Len(t, s.f.Processes(), 1)
	})
}
