//go:build integration

package sharing

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// slack is how long a gang from limited(..., time.Minute) yields: half of its limit.
const slack = 65 * time.Second / 2

// A gang is planned on one busy and one idle slave, and ten-hour tasks wait for their chance.
func TestPlan_LastsThroughAbsences(t *testing.T) {
	const length = 3 * time.Minute
	for name, fault := range map[string]func(c cluster, gang, busy tenant){
		"IdleSlaveRestarts": func(c cluster, _, busy tenant) { c.CrashSlave(1-busy.process("first").Slave, 2*time.Second) },
		"BusySlaveRestarts": func(c cluster, _, busy tenant) { c.CrashSlave(busy.process("first").Slave, 2*time.Second) },
		"LeaderDies":        func(c cluster, _, _ tenant) { c.KillLeader(time.Second) },
		"LeaderDiesWhileSchedulerIsPaused": func(c cluster, gang, _ tenant) {
			gang.f.Pause(20 * time.Second)
			c.KillLeader(time.Second)
		},
		"SchedulerPausesAtTheGrant": func(c cluster, gang, busy tenant) {
			c.Run(busy.process("first").Began.Add(length - time.Second).Sub(c.Now()))
			gang.f.Pause(6 * time.Second)
		},
		"LeaderDiesAtTheGrant": func(c cluster, gang, busy tenant) {
			c.Run(busy.process("first").Began.Add(length - time.Second).Sub(c.Now()))
			gang.f.Pause(4 * time.Second)
			c.Run(2 * time.Second)
			c.KillLeader(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{Slaves: 2, Masters: 3})
			busy, x := c.tenant("busy", limited("first", 4, length)), c.tenant("gang")
			x.gang(2, limited("gang", 4, time.Minute))
			c.tenant("long", copies(8, limited("long", 1, 10*time.Hour))...)
			c.Run(30 * time.Second)
			promised := x.status("gang-0").Start
			require.WithinDuration(t, busy.process("first").Began.Add(length+slack), promised, 10*time.Second)
			fault(c, x, busy)
			c.Run(promised.Add(20*time.Second - slack).Sub(c.Now()))
			require.Equal(t, 8, x.holds())
			if name != "LeaderDiesAtTheGrant" { // its launch is lost with the leader, and repeated
				x.startsBy("gang-0", promised)
			}
		})
	}
}

// Three GPU jobs wait for two days. Small tasks keep the other pool busy.
func TestPlan_PoolsDoNotWaitForEachOther(t *testing.T) {
	for name, role := range map[string]string{"OtherRole": "large", "HighestPriorityInItsRole": "small"} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(1, "cpus:4;gpus:2", "g"), slaves(1, "cpus:4", "c")}})
			gpu := c.tenant("gpu", withGPUs(2, limited("running", 4, 46*time.Hour)))
			gpu.stagger(3, 2*time.Second, withGPUs(2, limited("waiting", 4, time.Hour)))
			small := c.tenant("small")
			small.stagger(4, time.Minute, limited("first", 1, 4*time.Minute))
			small.submit(copies(100, limited("backlog", 1, 4*time.Minute))...)
			large := limited("large", 4, time.Minute)
			large.Priority = 10
			x := c.tenant(role, large)
			before := len(small.f.Processes())
			require.Equal(t, offer.DemandPlanned, x.status("large").State)
			x.startsBy("large", x.status("large").Start)
			require.Less(t, x.process("large").Began.Sub(small.process("first-0").Began), 13*time.Minute)
			if role == "small" {
				require.Equal(t, before, len(small.f.Processes()), "no lower priority starts first")
			}
		})
	}
}

func TestPlan_LargeTasksReachTheirShare(t *testing.T) {
	for name, length := range map[string]time.Duration{"EqualLengths": 4 * time.Minute, "ShorterThanTheSmallOnes": time.Minute} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{Slaves: 12})
			small := c.tenant("small")
			small.stagger(48, 5*time.Second, limited("first", 1, 4*time.Minute))
			small.submit(copies(300, limited("backlog", 1, 4*time.Minute))...)
			large := c.tenant("large", copies(100, limited("large", 4, length))...)
			c.Run(8 * time.Minute)
			sum := 0
			for range 8 {
				c.Run(31 * time.Second)
				sum += large.holds()
			}
			require.InDelta(t, 24, float64(sum)/8, 4)
		})
	}
}

func TestPlan_GangTopology(t *testing.T) {
	for name, tc := range map[string]struct {
		rule  launcher.Constraint
		racks int
	}{
		"AnyOneRack":   {launcher.Constraint{Field: "rack", Op: launcher.Cluster}, 1},
		"OverTwoRacks": {launcher.Constraint{Field: "rack", Op: launcher.GroupBy, Value: "2"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(2, "cpus:4", "a"), slaves(2, "cpus:4", "b")}})
			small := c.tenant("small")
			small.stagger(16, 10*time.Second, limited("first", 1, 160*time.Second))
			small.submit(copies(200, limited("backlog", 1, 160*time.Second))...)
			x, member := c.tenant("gang"), limited("gang", 4, time.Minute)
			member.Set, member.Constraints = "gang", []launcher.Constraint{tc.rule}
			x.gang(2, member)
			require.WithinDuration(t, c.Now(), x.status("gang-0").Start, 170*time.Second+slack)
			x.startsBy("gang-0", x.status("gang-0").Start)
			c.Run(time.Second)
			racks := map[int]bool{x.process("gang-0").Slave / 2: true, x.process("gang-1").Slave / 2: true}
			require.Len(t, racks, tc.racks)
		})
	}
}

func TestPlan_RoleWithAServiceTakesItsTurn(t *testing.T) {
	c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(2, "cpus:4", "a"), slaves(1, "cpus:1", "b")}})
	all := []tenant{c.tenant("a"), c.tenant("b"), c.tenant("c", on("b", service("tiny", 1)))}
	for _, x := range all {
		for i := range 6 {
			x.gang(2, limited(fmt.Sprint("g", i), 4, 2*time.Minute))
		}
	}
	c.Run(19 * time.Minute)
	require.NotZero(t, all[2].process("g1-0").Began, "two of the first ten gangs are its own")
}

// Without the setting, a role of a thousandth of the weight would wait for as long as the other has work.
func TestOrder_OverdueDemandsComeFirst(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 2, OverdueAfter: 5 * time.Minute, Roles: []frameworktest.Role{{Name: "light", Weight: 1}}})
	light := c.tenant("light", service("tiny", 1))
	heavy := c.tenant("heavy", copies(200, limited("t", 1, time.Minute))...)
	light.stagger(30, 2*time.Second, limited("late", 1, time.Minute))
	c.Run(200 * time.Second)
	require.Len(t, light.f.Processes(), 1)
	light.startsWithin("late-0", 3*time.Minute)
	c.Run(270 * time.Second)
	require.Len(t, light.f.Processes(), 25, "only the first 24 of a role age")
	require.Equal(t, 7, heavy.holds())
}

func TestHold_StaggeredTasksWithoutLimits(t *testing.T) {
	testenv.Integration(t)
	c := newCluster(t, frameworktest.Config{Slaves: 2})
	small := c.tenant("small")
	small.stagger(8, 450*time.Second, unlimited("first", 1, time.Hour))
	small.submit(copies(200, unlimited("backlog", 1, time.Hour))...)
	c.tenant("large", unlimited("large", 4, time.Hour)).startsWithin("large", 12*time.Hour)
}

func TestHold_GangFitsTheSlavesWithoutServices(t *testing.T) {
	for name, svc := range map[string]launcher.Task{"Declared": service("s", 1), "Undeclared": unlimited("s", 1, 100*day)} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(1, "cpus:4", "a"), slaves(2, "cpus:4", "b")}})
			c.tenant("web", on("a", svc))
			small := c.tenant("small")
			small.stagger(11, 11*time.Second, unlimited("first", 1, 2*time.Minute))
			small.submit(copies(1000, unlimited("backlog", 1, 2*time.Minute))...)
			x := c.tenant("gang")
			x.gang(2, unlimited("gang", 4, time.Minute))
			x.startsWithin("gang-0", 40*time.Minute) // sixteen task lengths, and the hold
		})
	}
}

func TestHold_NothingIsHeldForGangsBesideServices(t *testing.T) {
	for name, svc := range map[string]launcher.Task{"Declared": service("s", 1), "Undeclared": unlimited("s", 1, 100*day)} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{Slaves: 4})
			c.tenant("web", copies(4, svc)...)
			if !svc.Task.Endless {
				c.Run(2 * time.Minute)
			}
			var x tenant
			for _, role := range []string{"a", "b", "c"} {
				x = c.tenant(role)
				x.gang(4, limited("gang", 4, time.Minute))
			}
			small := c.tenant("small", copies(200, unlimited("short", 1, time.Minute))...)
			for range 10 {
				require.Equal(t, 12, small.holds())
				c.Run(37 * time.Second)
			}
			require.Equal(t, offer.DemandWaiting, x.status("gang-0").State)
			if svc.Task.Endless {
				require.Contains(t, x.status("gang-0").Message, "waits for a service or an executor to end")
			}
		})
	}
}

// A gang waits for a service, and a ten-hour task waits behind it. Then room appears.
func TestPlan_IsMadeAsSoonAsAServiceIsOutOfTheWay(t *testing.T) {
	for name, ends := range map[string]bool{"ServiceEnds": true, "SlaveReturns": false} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(1, "cpus:4", "a"), slaves(1, "cpus:4", "b"), slaves(1, "cpus:4", "c")}})
			pin, away := on("a", service("pin", 4)), 2*time.Minute
			if ends {
				pin.Task.Command.Value, away = "sleep 2m", day
			}
			c.CrashSlave(2, away)
			c.tenant("web", pin)
			batch := c.tenant("batch", on("b", limited("first", 4, 5*time.Minute)))
			c.Run(time.Minute)
			x := c.tenant("gang")
			x.gang(2, limited("gang", 4, time.Minute))
			batch.submit(limited("long", 4, 10*time.Hour))
			x.startsWithin("gang-0", 5*time.Minute)
		})
	}
}

// When a service has ended, two gangs could hold the slave: the urgent one for a minute, and then
// the old one for four. A task without a limit stays there, so both would fail.
func TestHold_SlaveRestsBetweenTheHoldsOfDifferentDemands(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1})
	blocker := unlimited("service", 1, 63*time.Minute) // its room is kept for one more
	blocker.Task.Endless = true
	small, x := c.tenant("small", blocker), c.tenant("gangs")
	x.gang(2, unlimited("old", 2, time.Minute))
	c.Run(63*time.Minute + 40*time.Second)
	small.submit(unlimited("long", 1, day))
	require.NoError(t, x.SubmitGroup(launcher.Group{ID: "urgent", Priority: 1, Tasks: copies(2, unlimited("urgent", 2, time.Minute))}))
	c.Run(30 * time.Second)
	small.submit(unlimited("late", 1, day))
	require.Equal(t, offer.DemandPlanned, x.status("urgent-0").State)
	require.Equal(t, 1, small.holds())
	small.startsWithin("late", time.Minute)
}

// A gang is planned for the next day. The light role's limits are shorter.
func TestBackfill_FollowsTheWeights(t *testing.T) {
	for name, fill := range map[string]func(c cluster, t launcher.Task) []tenant{
		"Tasks": func(c cluster, t launcher.Task) []tenant { return []tenant{c.tenant("light", copies(100, t)...)} },
		"GroupsOfOne": func(c cluster, t launcher.Task) []tenant {
			x := c.tenant("light")
			for _, one := range copies(100, t) {
				require.NoError(c.t, x.SubmitGroup(launcher.Group{ID: string(one.Task.ID), Tasks: []launcher.Task{one}}))
			}
			return []tenant{x}
		},
		"ManyFrameworks": func(c cluster, t launcher.Task) (all []tenant) {
			for range 6 {
				all = append(all, c.tenant("light", copies(20, t)...))
			}
			return all
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(1, "cpus:17", "a")},
				Roles: []frameworktest.Role{{Name: "heavy", Weight: 3000}}})
			c.tenant("large", limited("running", 1, day)).gang(1, limited("gang", 17, time.Hour))
			light := fill(c, limited("t", 1, time.Minute))
			heavy := c.tenant("heavy", copies(200, limited("t", 1, 2*time.Minute))...)
			c.Run(3 * time.Minute)
			for range 4 {
				c.Run(41 * time.Second)
				sum := 0
				for _, x := range light {
					sum += x.holds()
				}
				require.InDelta(t, 4, sum, 1)
				require.Equal(t, 16, sum+heavy.holds())
			}
		})
	}
}

func TestBackfill_CountsTheKillGrace(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 2})
	x := c.tenant("batch", limited("first", 4, 2*time.Minute))
	x.gang(2, limited("gang", 4, time.Minute))
	promised := x.status("gang-0").Start
	slow := limited("slow", 1, 10*time.Second)
	slow.Task.Kill.Grace = 10 * time.Hour
	x.submit(slow, limited("quick", 1, 10*time.Second))
	require.NotZero(t, x.process("quick").Began)
	require.Equal(t, promised, x.status("gang-0").Start)
	x.startsBy("gang-0", promised)
	require.Zero(t, x.process("slow").Began)
}

func TestPlacement_GPUSlavesAreTakenLastAndFilled(t *testing.T) {
	c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(2, "cpus:16;gpus:4", "g"), slaves(2, "cpus:4", "c")}})
	x := c.tenant("ml", copies(8, unlimited("cpu", 1, day))...)
	for _, p := range x.f.Processes() {
		require.GreaterOrEqual(t, p.Slave, 2)
	}
	x.stagger(4, 2*time.Second, withGPUs(1, unlimited("one", 1, day)))
	x.submit(unlimited("spill", 1, day), withGPUs(4, unlimited("four", 1, day)))
	require.Equal(t, 14, x.holds())
}

func TestExplain_PlaceCountsTasksAndFollowsWeights(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1, Roles: []frameworktest.Role{{Name: "heavy", Weight: 3000}}})
	x := c.tenant("light", limited("first", 4, 10*time.Minute))
	x.submit(copies(200, limited("t", 4, 5*time.Minute))...)
	require.Equal(t, 1, x.status("t-0").Position)
	require.NotZero(t, x.status("t-0").Start)
	last := x.status("t-199")
	require.Equal(t, 200, last.Position)
	require.Zero(t, last.Start)
	require.Equal(t, "is number 200 in the queue and waits behind equal tasks", last.Message)
	require.Equal(t, 100, x.status("t-99").Position)

	heavy := c.tenant("heavy", copies(90, limited("t", 4, 5*time.Minute))...)
	require.InDelta(t, 120, heavy.status("t-89").Position, 3)
	require.InDelta(t, 290, x.status("t-199").Position, 1)
}

func TestExplain_InfeasibleDemandNamesItsPorts(t *testing.T) {
	c := newCluster(t, frameworktest.Config{Slaves: 1})
	fixed, many := unlimited("fixed", 1, day), unlimited("many", 1, day)
	fixed.Task.Resources = fixed.Task.Resources.Add(resource.Must("ports:[80-80]"))
	many.Ports = 101
	x := c.tenant("web", fixed, many)
	require.Contains(t, x.status("fixed").Message, "(cpus:1;mem:10;ports:[80-80]) would not fit")
	require.Contains(t, x.status("many").Message, "(cpus:1;mem:10 and 101 ports) would not fit")
}

// A role fills the cluster and queues gangs for all of it. A framework that uses plain offers comes
// first in the fair order.
func TestPlan_BesidePlainOffers(t *testing.T) {
	for name, hungry := range map[string]bool{"TheyAreDeclined": false, "TheyAreUsed": true} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{slaves(2, "cpus:4", "a"), slaves(1, "cpus:1", "b")}})
			x := c.tenant("batch", append(copies(2, limited("first", 4, time.Minute)), on("b", service("tiny", 1)))...)
			launched := 0
			plain := tenant{c: c, f: c.Start(framework.Config{Name: "plain", Roles: []string{"plain"}}, framework.Funcs{
				OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) (err error) {
					for _, o := range offers {
						if launched++; hungry && o.Resources.CPUs() > 0 {
							err = errors.Join(err, s.Launch(o, limited(fmt.Sprint("p", launched), 1, time.Hour).Task))
						} else {
							err = errors.Join(err, s.Decline([]offer.OfferID{o.ID}))
						}
					}
					return err
				},
			})}
			c.Run(time.Second)
			for i := range 4 {
				x.gang(2, limited(fmt.Sprint("g", i), 4, time.Minute))
			}
			promised := x.status("g0-0").Start
			require.WithinDuration(t, c.Now().Add(time.Minute+slack), promised, 10*time.Second)
			require.Zero(t, x.status("g1-0").Start, "the second plan gives way")
			x.startsBy("g0-0", promised)
			c.Run(70 * time.Second)
			require.Equal(t, hungry, plain.holds() > 0)
			require.Equal(t, hungry, x.holds() == 1)
		})
	}
}
