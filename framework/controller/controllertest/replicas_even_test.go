package controllertest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func slavesIn(zone string, count int, cpus string) frameworktest.SlaveGroup {
	return frameworktest.SlaveGroup{Count: count, Resources: resource.Must("mem:1024;cpus:" + cpus),
		Attributes: []offer.Attribute{{Name: "zone", Text: zone}}}
}

// onOneSlave runs a test in a cluster that has only slave 0 at first, in the zone z0.
func onOneSlave(t *testing.T, cpus string, test func(c *setCluster)) {
	cfg := replicaConfig()
	cfg.Cluster.SlaveGroups = []frameworktest.SlaveGroup{slavesIn("z0", 1, cpus)}
	controllertest.Run(t, withReplicas, cfg, test)
}

func copiesBySlave(c *setCluster) []int {
	counts := make([]int, c.Slaves())
	for _, p := range c.Live("a") {
		counts[p.Slave]++
	}
	return counts
}

func byHost(count int) setSpec {
	return setSpec{Command: "good", Count: count, CPUs: "1", GroupBy: launcher.FieldHostname}
}

// fillNewSlave adds a slave in z1 with one cpu, which the object "b" takes before "a" can.
func fillNewSlave(c *setCluster) {
	c.Apply("b", []setSpec{{Command: "good", Count: 1, CPUs: "1", NotInZone: "z0"}})
	c.Run(time.Minute)
	c.AddSlaves(slavesIn("z1", 1, "1"))
	awaitDone(c, "b")
}

func TestGroupBy_EvensOutWithoutLosingACopy(t *testing.T) {
	for _, field := range []string{launcher.FieldHostname, "zone"} {
		onOneSlave(t, "8", func(c *setCluster) {
			s := byHost(6)
			s.GroupBy = field
			rollOut(c, s)
			c.Run(5 * time.Minute) // the old copies are past their trial, and so worth more than a new one
			c.Always("all serve", func() bool { return serving(c, "good") >= 6 && len(c.Live("a")) <= 7 })

			c.AddSlaves(slavesIn("z1", 1, "8"))
			c.AddSlaves(slavesIn("z2", 1, "8"))
			c.Run(2 * time.Minute)
			require.Equal(t, []int{2, 2, 2}, copiesBySlave(c))
			c.Run(time.Hour)
			require.Len(t, c.Processes("a"), 6+4)
			require.True(t, c.Object("a").Status[""].Done)
		})
	}
}

func TestGroupBy_StaysDoneWithoutRoom(t *testing.T) {
	for _, cpus := range []string{"2", "8"} { // a spare copy waits, or lands on the crowded slave
		onOneSlave(t, cpus, func(c *setCluster) {
			s := byHost(2)
			s.Unavailable = 1
			rollOut(c, s)
			c.Run(time.Minute)
			stuck := true
			c.Always("it is done", func() bool { return !stuck || c.Object("a").Status[""].Done })
			fillNewSlave(c)

			c.Run(3 * time.Hour)
			processes := c.Processes("a")
			require.Zero(t, processes[0].Ended)
			require.Zero(t, processes[1].Ended)
			require.LessOrEqual(t, len(processes), 2+9)

			stuck = false
			c.Apply("b", []setSpec{{Command: "good"}})
			c.Run(62 * time.Minute)
			require.Equal(t, []int{1, 1}, copiesBySlave(c))
		})
	}
}

func TestGroupBy_FullSlaveHidesNoOther(t *testing.T) {
	onOneSlave(t, "8", func(c *setCluster) {
		rollOut(c, byHost(2))
		fillNewSlave(c)
		c.Run(time.Hour)
		c.AddSlaves(slavesIn("z2", 1, "8"))
		c.Run(30 * time.Second)
		require.Equal(t, []int{1, 0, 1}, copiesBySlave(c))
	})
}

func TestGroupBy_StartsNothingInVain(t *testing.T) {
	for name, change := range map[string]func(*setSpec){
		"no GroupBy":     func(s *setSpec) { s.GroupBy, s.SpreadBy = "", "zone" },
		"no surge":       func(s *setSpec) { s.Surge, s.Unavailable = -1, 1 },
		"excluded slave": func(s *setSpec) { s.NotInZone = "z1" },
		"small slave":    func(s *setSpec) { s.CPUs = "2" },
	} {
		onOneSlave(t, "8", func(c *setCluster) {
			s := byHost(2)
			change(&s)
			rollOut(c, s)
			c.AddSlaves(slavesIn("z1", 1, "1"))
			c.Run(10 * time.Minute)
			require.Len(t, c.Processes("a"), 2, name)
		})
	}
}

func TestGroupBy_MovesOnlyHarmlessCopies(t *testing.T) {
	mounting := func(v offer.Volume) setSpec {
		s := byHost(2)
		v.ContainerPath = "data"
		s.Mounts = []offer.Volume{v}
		return s
	}
	preempting := byHost(2)
	preempting.Preempt = true
	stays, moves := []int{2, 0}, []int{1, 1}

	for name, test := range map[string]struct {
		set  setSpec
		want []int
	}{
		"Preempt":     {preempting, stays},
		"HostPath":    {mounting(offer.Volume{HostPath: "/srv/data"}), stays},
		"Shared":      {mounting(offer.Volume{Shared: "data"}), stays},
		"Persistent":  {mounting(offer.Volume{Persistent: "data"}), stays},
		"SandboxPath": {mounting(offer.Volume{SandboxPath: "tmp"}), moves},
	} {
		t.Run(name, func(t *testing.T) {
			onOneSlave(t, "8", func(c *setCluster) {
				rollOut(c, test.set)
				c.AddSlaves(slavesIn("z1", 1, "8"))
				c.Run(2 * time.Minute)
				require.Equal(t, test.want, copiesBySlave(c))
			})
		})
	}
}

func TestGroupBy_MovedCopyIsNotPinned(t *testing.T) {
	onOneSlave(t, "8", func(c *setCluster) {
		rollOut(c, byHost(2))
		c.AddSlaves(slavesIn("z1", 1, "8"))
		c.Run(time.Minute)
		require.Equal(t, []int{1, 1}, copiesBySlave(c))
		c.LoseSlave(1, time.Hour)
		c.Run(5 * time.Minute)
		require.Equal(t, []int{2, 0}, copiesBySlave(c))
	})
}

func TestGroupBy_MoveIsInterrupted(t *testing.T) {
	for name, interrupt := range map[string]func(*setCluster){
		"takeover": func(c *setCluster) { c.KillControllers(time.Second) },
		"update":   func(c *setCluster) { s := byHost(4); s.Command = "good 2"; c.Apply("a", []setSpec{s}) },
		"power":    func(c *setCluster) { c.LoseSlave(1, time.Minute) },
	} {
		onOneSlave(t, "8", func(c *setCluster) {
			rollOut(c, byHost(4))
			c.AddSlaves(slavesIn("z1", 1, "8"))
			c.Eventually("a spare copy starts", func() bool { return len(c.Live("a")) == 5 })
			c.Always("all serve", func() bool { return serving(c, "good") >= 4 })
			interrupt(c)
			c.Run(20 * time.Minute)
			require.Equal(t, []int{2, 2}, copiesBySlave(c), name)
			require.True(t, c.Object("a").Status[""].Done, name)
		})
	}
}
