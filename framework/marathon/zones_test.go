package marathon_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// zoned is a Marathon on the zones 0, 1 and 2, which have equally many slaves.
type zoned struct {
	*service
	perZone int
}

// zoneOf makes the zone a number, which the master's constraints would not compare.
func zoneOf(zone, slaves, cpus int) frameworktest.SlaveGroup {
	return frameworktest.SlaveGroup{Count: slaves,
		Attributes: []offer.Attribute{{Name: "zone", Scalar: new(resource.Units(int64(zone)))}},
		Resources:  resource.Must(fmt.Sprintf("cpus:%d;mem:65536;disk:4096;ports:[31000-31999]", cpus))}
}

// serveZones takes the cpus of each zone's slaves. The command "crash" fails at once.
func serveZones(t *testing.T, perZone int, cpus ...int) zoned {
	cfg := frameworktest.Config{Masters: 1, Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if task.Command.Value == "crash" {
			return time.Second, offer.Exit{Code: 1}
		}
		return forever(r, task)
	}}
	for zone, n := range cpus {
		cfg.SlaveGroups = append(cfg.SlaveGroups, zoneOf(zone, perZone, n))
	}
	s := zoned{serve(t, cfg), perZone}
	s.c.Run(30 * time.Second) // Marathon waits this long for slaves to return
	return s
}

// zonedApp takes constraints such as "zone:GROUP_BY hostname:UNIQUE".
func zonedApp(instances int, constraints string) map[string]any {
	list := [][]string{}
	for k := range strings.FieldsSeq(constraints) {
		list = append(list, strings.Split(k, ":"))
	}
	return map[string]any{"id": "/web", "cmd": "web", "cpus": 1, "instances": instances, "constraints": list}
}

// spread counts the processes of the command "web" by zone.
func (s zoned) spread() []int {
	counts := make([]int, 3)
	for _, p := range s.f.Processes() {
		if p.Ended.IsZero() && p.Task.Command.Value == "web" {
			counts[p.Slave/s.perZone]++
		}
	}
	return counts
}

func (s zoned) awaitSpread(limit time.Duration, want ...int) {
	s.t.Helper()
	end := s.c.Now().Add(limit)
	s.c.Until(2*limit, func() bool { return slices.Equal(want, s.spread()) || s.c.Now().After(end) })
	require.Equal(s.t, want, s.spread())
}

func (s zoned) finish(limit time.Duration) {
	s.t.Helper()
	s.c.Until(limit, func() bool { return len(s.m.Deployments()) == 0 })
}

func (s zoned) deploy(app map[string]any) {
	s.t.Helper()
	s.put(app)
	s.finish(2 * time.Minute)
	s.c.Run(5 * time.Second)
}

func (s zoned) restart() {
	_, err := s.ask(marathon.Request{Do: marathon.Restart, ID: "/web"})
	require.NoError(s.t, err)
}

// hit applies a fault to all slaves of a zone.
func (s zoned) hit(zone int, fault func(int, time.Duration), d time.Duration) {
	for n := range s.perZone {
		fault(zone*s.perZone+n, d)
	}
}

// fill takes cpus in zone 2.
func (s zoned) fill(cpus int) {
	app := zonedApp(cpus, "zone:IS:2")
	app["id"], app["cmd"] = "/filler", "filler"
	s.deploy(app)
}

func eachOf(t *testing.T, constraints []string, test func(t *testing.T, constraints string)) {
	for _, k := range constraints {
		t.Run(k, func(t *testing.T) { test(t, k) })
	}
}

var bothForms = []string{"zone:GROUP_BY", "zone:GROUP_BY:3"}

func TestZones_AnUpgradeKeepsTheSpread(t *testing.T) {
	withLimits := []string{"zone:GROUP_BY zone:MAX_PER:3", "zone:MAX_PER:3 zone:GROUP_BY:3", "zone:GROUP_BY hostname:UNIQUE"}
	eachOf(t, append(withLimits, bothForms...), func(t *testing.T, constraints string) {
		s := serveZones(t, 2, 32, 16, 4)
		app := zonedApp(6, constraints)
		s.deploy(app)
		for n, bounds := range [][2]float64{{1, 1}, {1, 0}, {0.5, 0}, {0, 0}} {
			app["upgradeStrategy"] = map[string]any{"minimumHealthCapacity": bounds[0], "maximumOverCapacity": bounds[1]}
			app["mem"] = 32 + n
			s.put(app)
			s.c.Until(2*time.Minute, func() bool {
				if bounds[0] > 0 {
					require.NotContains(t, s.spread(), 0, "bounds %v", bounds)
				}
				return len(s.m.Deployments()) == 0
			})
			require.Equal(t, []int{2, 2, 2}, s.spread(), "bounds %v", bounds)
		}
	})
}

// The planner looks at too few slaves to find the small zones by itself.
func TestZones_TheUpgradeThatAddsGroupBy(t *testing.T) {
	s := serveZones(t, 40, 32, 4, 4)
	s.deploy(zonedApp(3, ""))
	app := zonedApp(3, "zone:GROUP_BY")
	app["upgradeStrategy"] = map[string]any{"maximumOverCapacity": 0}
	s.deploy(app)
	require.Equal(t, []int{1, 1, 1}, s.spread())
}

func TestZones_AnUpgradeFinishesBesideAFullZone(t *testing.T) {
	eachOf(t, bothForms, func(t *testing.T, constraints string) {
		s := serveZones(t, 2, 8, 8, 1)
		if constraints == "zone:GROUP_BY" {
			s.fill(2)
		}
		app := zonedApp(6, constraints)
		app["upgradeStrategy"] = map[string]any{"maximumOverCapacity": 0}
		s.deploy(app)
		s.restart()
		s.finish(time.Minute)
	})
}

func TestZones_AnUpgradeExpectsNoUselessZone(t *testing.T) {
	for constraints, cpus := range map[string]int{"zone:GROUP_BY zone:UNLIKE:2": 1, "zone:GROUP_BY": 2} {
		s := serveZones(t, 1, 16, 16, 1)
		app := zonedApp(4, constraints)
		app["cpus"] = cpus
		s.deploy(app)
		s.restart()
		s.finish(9 * time.Second)
	}
}

func TestZones_VersionsShareAHostOnlyAfterTheFallback(t *testing.T) {
	s := serveZones(t, 1, 4, 4, 4)
	s.deploy(zonedApp(3, "zone:GROUP_BY hostname:UNIQUE"))
	s.restart()
	s.c.Run(19 * time.Second)
	require.Len(t, s.f.Processes(), 3)
	s.finish(15 * time.Second)
}

func TestZones_ADrainKeepsTheSpread(t *testing.T) {
	eachOf(t, bothForms, func(t *testing.T, constraints string) {
		s := serveZones(t, 2, 32, 16, 4)
		s.deploy(zonedApp(3, constraints))
		drained := s.hosts()[2]
		s.c.DrainSlave(drained, time.Hour)
		s.c.Until(time.Minute, func() bool { return !slices.Contains(s.hosts(), drained) })
		require.Equal(t, []int{1, 1, 1}, s.spread())
	})
}

func TestZones_ADrainDoesNotWaitForAFullZone(t *testing.T) {
	for constraints, limit := range map[string]time.Duration{"zone:GROUP_BY": 8 * time.Second, "zone:GROUP_BY:3": 20 * time.Second} {
		s := serveZones(t, 2, 32, 16, 1)
		s.deploy(zonedApp(3, constraints))
		drained := s.hosts()[2]
		s.fill(1)
		s.c.DrainSlave(drained, time.Hour)
		s.c.Until(limit, func() bool { return s.spread()[2] == 0 })
		require.Equal(t, 4, s.c.Running())
	}
}

func TestZones_AWholeZoneIsDrained(t *testing.T) {
	eachOf(t, bothForms, func(t *testing.T, constraints string) {
		s := serveZones(t, 2, 32, 16, 4)
		s.deploy(zonedApp(12, constraints))
		s.hit(2, s.c.DrainSlave, time.Hour)
		s.c.Until(20*time.Second, func() bool {
			require.GreaterOrEqual(t, s.c.Running(), 12)
			return s.spread()[2] == 0
		})
		require.Equal(t, []int{6, 6, 0}, s.spread())
	})
}

func TestZones_AZoneIsLostAndReturns(t *testing.T) {
	eachOf(t, bothForms, func(t *testing.T, constraints string) {
		s := serveZones(t, 2, 32, 16, 4)
		s.deploy(zonedApp(6, constraints))
		s.hit(2, s.c.LoseSlave, 5*time.Minute)
		s.awaitSpread(3*time.Minute, 3, 3, 0)

		s.restart()
		s.finish(90 * time.Second)
		s.restart()
		s.finish(9 * time.Second) // without a second wait
		started := len(s.f.Processes())
		s.c.Run(20 * time.Minute)
		require.Equal(t, []int{3, 3, 0}, s.spread())
		require.Len(t, s.f.Processes(), started, "nothing moves by itself")

		s.restart()
		s.finish(9 * time.Second)
		require.Equal(t, []int{2, 2, 2}, s.spread())
	})
}

func TestZones_APodIsSpreadAgainByANewLabel(t *testing.T) {
	s := serveZones(t, 2, 32, 16, 4)
	apply := func(label string) {
		_, err := s.ask(marathon.Request{Do: marathon.PutPod, ID: "/web", Body: fmt.Appendf(nil, `{"id": "/web", "labels": {"spread": %q},
			"scaling": {"kind": "fixed", "instances": 6},
			"scheduling": {"placement": {"constraints": [{"fieldName": "zone", "operator": "GROUP_BY", "value": "3"}]}},
			"containers": [{"name": "a", "exec": {"command": {"shell": "web"}}, "resources": {"cpus": 0.5, "mem": 32}},
				{"name": "b", "exec": {"command": {"shell": "log"}}, "resources": {"cpus": 0.5, "mem": 32}}]}`, label)})
		require.NoError(t, err)
		s.finish(time.Minute)
		s.c.Run(5 * time.Second)
		require.Equal(t, []int{2, 2, 2}, s.spread())
	}

	apply("first")
	s.hit(2, s.c.DrainSlave, time.Minute)
	s.c.Run(2 * time.Minute)
	require.Equal(t, []int{3, 3, 0}, s.spread())
	apply("again")
}

func TestZones_MaxPerIsTheHardLimit(t *testing.T) {
	eachOf(t, []string{"zone:GROUP_BY:3 zone:MAX_PER:2", "zone:MAX_PER:2 zone:GROUP_BY:3"}, func(t *testing.T, constraints string) {
		s := serveZones(t, 1, 8, 8, 8)
		s.deploy(zonedApp(6, constraints))
		s.hit(2, s.c.LoseSlave, time.Hour)
		s.c.Run(5 * time.Minute)
		require.Equal(t, []int{2, 2, 0}, s.spread())
	})
}

func TestZones_ANewAppWaitsForZonesThatStartLate(t *testing.T) {
	s := serveZones(t, 1, 8)
	s.put(zonedApp(6, "zone:GROUP_BY:3"))
	for zone := 1; zone <= 2; zone++ {
		s.c.Run(3 * time.Minute)
		s.c.AddSlaves(zoneOf(zone, 1, 8))
	}
	s.awaitSpread(time.Minute, 2, 2, 2)
}

func TestZones_AWaitForQuotaCrowdsNoZone(t *testing.T) {
	s := serveZones(t, 6, 32, 16, 4)
	app := zonedApp(3, "zone:GROUP_BY:3")
	app["role"] = "db"
	s.deploy(app)
	s.c.SetRole(frameworktest.Role{Name: "db", Limit: resource.Must("cpus:3").Quantities()})
	app["instances"] = 9
	s.put(app)
	s.c.Run(3 * time.Minute)
	require.Equal(t, []int{1, 1, 1}, s.spread())

	for cpus := 4; cpus <= 9; cpus++ {
		s.c.SetRole(frameworktest.Role{Name: "db", Limit: resource.Must(fmt.Sprint("cpus:", cpus)).Quantities()})
		s.c.Until(time.Minute, func() bool { return s.c.Running() == cpus })
	}
	require.Equal(t, []int{3, 3, 3}, s.spread())
}

func TestZones_ASuccessorStaysInItsZone(t *testing.T) {
	s := serveZones(t, 2, 32, 16, 4)
	app := zonedApp(3, "zone:GROUP_BY:3")
	s.deploy(app)
	lost := s.hosts()[2]
	app["cmd"] = "crash"
	app["backoffSeconds"], app["maxLaunchDelaySeconds"] = 600, 600
	s.put(app)
	s.c.Run(10 * time.Second)

	s.c.LoseSlave(lost, time.Hour)
	s.c.Run(3 * time.Minute)
	require.Equal(t, []int{1, 1, 1}, s.spread())
}

func TestZones_ARefusedListIsAskedForOnceAMinute(t *testing.T) {
	s := serveZones(t, 1, 8, 8, 8)
	s.deploy(zonedApp(12, "zone:GROUP_BY:3"))
	s.m.RefuseSlaves(errors.New("not allowed"))
	s.hit(2, s.c.DrainSlave, time.Hour)
	s.c.Run(55 * time.Second)
	require.Positive(t, s.spread()[2])
	s.awaitSpread(20*time.Second, 6, 6, 0)
}
