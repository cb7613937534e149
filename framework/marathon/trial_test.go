package marathon_test

import (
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

func TestTrial_ARollbackWaitsForTheRegularProbe(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.put(map[string]any{"id": "/web", "cmd": "v1", "instances": 0, "upgradeStrategy": map[string]any{"rollbackAfterSeconds": 45}})
		for _, cmd := range []string{"v1", "v2", "crash"} {
			s.release(cmd)
			require.Less(t, s.deployed(), 150*time.Second)
		}
		a, _ := s.m.App("/web")
		require.Equal(t, "v2", a.Cmd)
	})
}

// The first probe counts as a failure, and only the next one can undo that.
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
	const soon, afterAnInterval = 40 * time.Second, 90 * time.Second
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = s.listenAfter20s
		s.release("v1")
		require.Less(t, s.deployed(), soon, "a new app")
		first, _ := s.m.App("/web")

		s.release("v2")
		require.Less(t, s.deployed(), afterAnInterval)
		s.setPassing(false)
		s.await("web", 0)
		s.passes = s.listenAfter20s
		require.Less(t, s.await("web", 2), 11*time.Second, "a regular pass has ended the trial")

		s.put(map[string]any{"id": "/web", "version": first.Version})
		require.Less(t, s.deployed(), soon, "a rollback")

		s.passes = func(p frameworktest.Process) bool { return p.Task.Command.Value == "fix" && s.listenAfter20s(p) }
		s.await("web", 0)
		s.release("fix")
		require.Less(t, s.deployed(), soon, "a fix for an app that is down")
	})
}
