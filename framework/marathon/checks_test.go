package marathon_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// A checkedService answers the health checks of Marathon and of slaves from one function.
type checkedService struct {
	*service
	protocol string
	passes   func(p frameworktest.Process) bool
}

func serveChecked(t *testing.T, protocol string, slaves int) *checkedService {
	s := &checkedService{service: &service{t: t, store: store.InCluster()}, protocol: protocol}
	s.passes = func(frameworktest.Process) bool { return true }
	s.c = frameworktest.New(t, frameworktest.Config{Seed: 1, Slaves: slaves, Faults: frameworktest.Calm, Runs: forever,
		Checks: func(_ *rand.Rand, task *offer.Task, check *offer.Check, _ time.Duration) offer.CheckResult {
			return offer.CheckResult{Kind: check.Kind, Known: true, Status: s.status(string(task.ID))}
		}})
	s.f = s.c.Start(framework.Config{Name: "marathon", StandBy: true}, s.nextProcess())
	s.c.Until(time.Minute, s.leads)
	return s
}

func withBothChecks(t *testing.T, slaves int, test func(*testing.T, *checkedService)) {
	t.Parallel()
	for _, protocol := range []string{"HTTP", "MESOS_HTTP"} {
		t.Run(protocol, func(t *testing.T) { test(t, serveChecked(t, protocol, slaves)) })
	}
}

func (s *checkedService) nextProcess() *marathon.Marathon {
	s.began++
	s.store = store.InCluster()
	probe := func(p marathon.Probe, done func(marathon.Probed)) {
		status := s.status(p.Instance)
		done(marathon.Probed{OK: status == 200, Status: status})
	}

	var err error
	s.m, err = marathon.New(marathon.Config{Store: s.store, Core: marathontypes.Config{Seed: uint64(s.began)}, Probe: probe})
	require.NoError(s.t, err)
	return s.m
}

func (s *checkedService) status(task string) int {
	for _, p := range s.f.Processes() {
		if string(p.Task.ID) == task && s.passes(p) {
			return 200
		}
	}
	return 503
}

// deploy puts an app whose check has the defaults, except for the given settings.
func (s *checkedService) deploy(name string, instances int, check map[string]any) {
	check["protocol"] = s.protocol
	s.put(map[string]any{"id": "/" + name, "cmd": name, "cpus": 0.1, "instances": instances, "healthChecks": []any{check}})
}

func (s *checkedService) available(name string) int {
	a, _ := s.m.App("/" + name)
	return a.TasksAvailable
}

// await returns how long it takes until exactly n instances are available.
func (s *checkedService) await(name string, n int) time.Duration {
	from := s.c.Now()
	s.c.Until(30*time.Minute, func() bool { return s.available(name) == n })
	return s.c.Now().Sub(from)
}

func (s *checkedService) setPassing(ok bool) {
	s.passes = func(frameworktest.Process) bool { return ok }
}

func TestRecheck_EndsAnOutageSoonAfterItsCause(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.deploy("web", 3, map[string]any{})
		s.await("web", 3)
		s.setPassing(false)
		s.await("web", 0)

		s.setPassing(true)
		took := s.await("web", 3)
		t.Log("available again after", took)
		require.Less(t, took, 6*time.Second)
		a, _ := s.m.App("/web")
		require.Zero(t, a.TasksUnhealthy)
		require.Len(t, s.f.Processes(), 3)
	})
}

// The manual promises that an outage below (maxConsecutiveFailures - 1) intervals kills nothing.
func TestRecheck_KillsNeitherSoonerNorLater(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.deploy("web", 1, map[string]any{})
		s.await("web", 1)
		s.setPassing(false)
		s.await("web", 0)

		s.c.Run(119 * time.Second)
		require.Zero(t, s.f.Processes()[0].Ended)
		s.c.Run(10 * time.Second)
		require.NotZero(t, s.f.Processes()[0].Ended)
	})
}

// An overloaded instance fails as soon as it gets requests, and passes again after 14 s without any.
func TestRecheck_OverloadKillsNothing(t *testing.T) {
	for _, interval := range []int{10, 60} {
		t.Run(fmt.Sprint(interval), func(t *testing.T) {
			withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
				s.deploy("web", 1, map[string]any{"intervalSeconds": interval, "timeoutSeconds": 5})
				s.await("web", 1)

				var idleSince time.Time
				s.passes = func(frameworktest.Process) bool {
					if idleSince.IsZero() {
						idleSince = s.c.Now()
					}
					recovered := s.c.Now().Sub(idleSince) >= 14*time.Second
					if recovered {
						idleSince = time.Time{}
					}
					return recovered
				}
				s.c.Run(10 * time.Minute)
				require.Len(t, s.f.Processes(), 1)

				s.setPassing(true)
				s.c.Run(time.Minute + 5*time.Second)
				s.setPassing(false)
				s.await("web", 0)
				s.setPassing(true)
				require.Less(t, s.await("web", 1), 6*time.Second, "a regular pass has brought the rechecks back")
			})
		})
	}
}

// Both instances relapse at once, again and again. They rest only where they would have been killed.
func TestRecheck_ARelapseDoesNotTakeTheAppDown(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.deploy("web", 2, map[string]any{})
		s.await("web", 2)

		idle := map[offer.TaskID]bool{}
		s.passes = func(p frameworktest.Process) bool {
			wasIdle := idle[p.Task.ID]
			idle[p.Task.ID] = !wasIdle
			return wasIdle
		}
		down := 0
		for range 150 {
			s.c.Run(time.Second)
			down++
			if s.available("web") > 0 {
				down = 0
			}
			require.LessOrEqual(t, down, 6, "seconds without an available instance")
		}
		s.c.Run(10 * time.Minute)
		require.Len(t, s.f.Processes(), 2)
	})
}

// Both instances fail every regular probe until they rest. Only Marathon's own checks know of each other.
func TestRecheck_OverloadedInstancesRestInTurn(t *testing.T) {
	t.Parallel()
	s := serveChecked(t, "HTTP", 1)
	s.deploy("web", 2, map[string]any{})
	s.await("web", 2)

	failedLast := map[offer.TaskID]bool{}
	s.passes = func(p frameworktest.Process) bool { // only while it is out of service
		passes := failedLast[p.Task.ID]
		failedLast[p.Task.ID] = !passes
		return passes
	}
	down := 0
	for range 15 * 60 {
		s.c.Run(time.Second)
		down++
		if s.available("web") > 0 {
			down = 0
		}
		require.LessOrEqual(t, down, 6, "seconds without an available instance")
	}
	require.Len(t, s.f.Processes(), 2)
}

func TestRecheck_DoesNotKeepAnAppWhoseInstancesAllRarelyPass(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.deploy("web", 2, map[string]any{})
		s.await("web", 2)

		probes := map[offer.TaskID]int{}
		for _, p := range s.f.Processes() {
			probes[p.Task.ID] = 0
		}
		s.passes = func(p frameworktest.Process) bool {
			n, isSick := probes[p.Task.ID]
			if isSick {
				probes[p.Task.ID]++
			}
			return !isSick || n%6 == 5
		}
		s.c.Run(10 * time.Minute)
		for _, p := range s.f.Processes()[:2] {
			require.NotZero(t, p.Ended)
		}
	})
}

// If rechecks went on, one of them would reset the count in every interval.
func TestRecheck_DoesNotKeepAnInstanceThatRarelyPasses(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.deploy("web", 1, map[string]any{})
		s.await("web", 1)

		probes := 0
		s.passes = func(frameworktest.Process) bool {
			probes++
			return probes%6 == 0 // twice in each interval, and never at its regular probe
		}
		s.c.Run(6 * time.Minute)
		require.NotZero(t, s.f.Processes()[0].Ended)
	})
}

// Some databases serve briefly while they initialize, and then restart.
func TestRecheck_DoesNotEndTheGrace(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		s.passes = func(p frameworktest.Process) bool {
			age := s.c.Now().Sub(p.Began).Seconds()
			return 30 < age && age < 40 || age > 280
		}
		s.deploy("db", 1, map[string]any{})

		require.Less(t, s.await("db", 1), 40*time.Second)
		require.Less(t, s.await("db", 0), 16*time.Second)
		s.await("db", 1)
		require.Len(t, s.f.Processes(), 1)
	})
}

func TestRecheck_ThreeTiersStartInTurn(t *testing.T) {
	withBothChecks(t, 1, func(t *testing.T, s *checkedService) {
		needs := map[string]string{"api": "db", "web": "api"}
		upAt := map[string]time.Time{"": s.c.Now()}
		s.passes = func(p frameworktest.Process) bool {
			at, up := upAt[needs[p.Task.Command.Value]]
			return up && s.c.Now().Sub(at) > 10*time.Second
		}
		tiers := []string{"db", "api", "web"}
		for _, name := range tiers {
			s.deploy(name, 1, map[string]any{})
		}

		for _, name := range tiers {
			s.await(name, 1)
			upAt[name] = s.c.Now()
		}
		took := upAt["web"].Sub(upAt[""])
		t.Log("all are available after", took)
		require.Less(t, took, 52*time.Second)
	})
}

func TestTakeover_ChecksAdoptedInstancesAtOnce(t *testing.T) {
	t.Parallel()
	s := serveChecked(t, "HTTP", 1)
	s.deploy("web", 3, map[string]any{})
	s.await("web", 3)
	s.c.Run(10 * time.Second)

	s.f.Restart(s.nextProcess())
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
	took := s.await("web", 3)
	t.Log("available after", took)
	require.Less(t, took, time.Second)
}

func TestSickSlave_ReplacementGoesElsewhere(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 2} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			withBothChecks(t, 5, func(t *testing.T, s *checkedService) {
				// The sick slaves are the emptiest, so they are tried first.
				good := 5 - count
				s.put(map[string]any{"id": "/other", "cmd": "other", "instances": good, "constraints": [][]string{{"hostname", "UNIQUE"}}})
				s.await("other", good)
				var busy []int
				for _, p := range s.f.Processes() {
					busy = append(busy, p.Slave)
				}
				s.passes = func(p frameworktest.Process) bool { return slices.Contains(busy, p.Slave) }

				s.deploy("web", 1, map[string]any{"gracePeriodSeconds": 20, "intervalSeconds": 5})
				s.await("web", 1)
				require.Len(t, s.f.Processes()[good:], count+1, "one attempt on each sick slave")
			})
		})
	}
}

// The replacement would rather go elsewhere, but waiting jobs must not get the room that is kept for it.
func TestSickSlave_KeptRoomIsTheLastResort(t *testing.T) {
	t.Parallel()
	s := serveChecked(t, "HTTP", 2)
	s.put(map[string]any{"id": "/web", "cmd": "web", "healthChecks": []any{map[string]any{"intervalSeconds": 5}}})
	s.await("web", 1)
	s.fillWithJobs()

	first := s.f.Processes()[0].Task.ID
	s.passes = func(p frameworktest.Process) bool { return p.Task.ID != first }
	s.await("web", 0)
	require.Less(t, s.await("web", 1), 30*time.Second)
}

func TestSickSlave_AnAppThatFailsEverywhereRestartsAtOnce(t *testing.T) {
	t.Parallel()
	for _, slaves := range []int{1, 5} {
		s := serveChecked(t, "HTTP", slaves)
		s.setPassing(false)
		s.put(map[string]any{"id": "/web", "cmd": "web",
			"preferences":  [][]string{{"a", "IS", "x"}, {"b", "IS", "x"}, {"c", "IS", "x"}, {"d", "IS", "x"}},
			"healthChecks": []any{map[string]any{"gracePeriodSeconds": 0, "maxConsecutiveFailures": 1}}})
		s.c.Until(time.Minute, func() bool { return len(s.f.Processes()) >= 8 })

		s.setPassing(true)
		require.Less(t, s.await("web", 1), 6*time.Second)
	}
}

func TestBackoff_WorkersThatExitAfterALongRunStayAvailable(t *testing.T) {
	t.Parallel()
	const workers, life = 20, 5 * time.Minute
	s := serve(t, frameworktest.Config{Seed: 1, Slaves: 1, Faults: frameworktest.Calm,
		Runs: func(r *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
			return life/2 + time.Duration(r.Int64N(int64(life))), offer.Exit{}
		}})
	s.put(map[string]any{"id": "/worker", "cmd": "work", "cpus": 0.01, "mem": 8, "instances": workers})

	fewest := workers
	for end := s.c.Now().Add(8 * life); s.c.Now().Before(end); {
		s.c.Run(10 * time.Second)
		a, _ := s.m.App("/worker")
		fewest = min(fewest, a.TasksAvailable)
	}
	t.Log("fewest available:", fewest)
	require.GreaterOrEqual(t, fewest, workers-3)
}
