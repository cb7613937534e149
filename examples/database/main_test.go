//go:build integration

package main

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/examples/internal/demo"
	"github.com/meros-project/meros/examples/internal/demotest"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

type cluster = controllertest.Cluster[Spec, Status]

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func TestLength(t *testing.T) { demotest.MaxLines(t, "database.go", 300) }

func TestDemo(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "redis-server", "redis-cli")
	require.NoError(t, demo.Run(t.Context(), t.Output(), kind, show))
}

func primaries(c *cluster) []controllertest.Process {
	return slices.DeleteFunc(c.Live("db"), func(p controllertest.Process) bool { return p.Task.Discovery.Name != "db" })
}

func awaitWhole(c *cluster) {
	c.Eventually("all members serve", func() bool {
		return c.Object("db").Status.Ready == 3 && len(c.Live("db")) == 3 && len(primaries(c)) == 1
	})
}

func create(c *cluster) controllertest.Process {
	c.Always("at most one primary", func() bool { return len(primaries(c)) <= 1 })
	c.Apply("db", Spec{Replicas: 2, Secret: "password"})
	awaitWhole(c)
	return primaries(c)[0]
}

func TestSimulated_NeverTwoPrimaries(t *testing.T) {
	controllertest.Run(t, kind, demotest.Config(), func(c *cluster) {
		c.CutSlave(create(c).Slave, time.Minute) // the primary runs on, and cannot be told to stop
		c.Run(time.Duration(c.Random().IntN(40)) * time.Second)
		c.Trouble(3 * time.Minute)
		awaitWhole(c)
		c.Delete("db", controller.DeleteOptions{Wipe: true})
		c.Eventually("nothing is left", func() bool { return c.Object("db").Deleted && c.Running() == 0 })
	})
}

func TestSimulated_PromotesWithinAMinute(t *testing.T) {
	for _, fault := range []func(*cluster, int, time.Duration){(*cluster).LoseSlave, (*cluster).CutSlave, (*cluster).DrainSlave} {
		controllertest.Run(t, kind, controllertest.Config{Cluster: frameworktest.Config{Seeds: 3}}, func(c *cluster) {
			old := create(c)
			fault(c, old.Slave, 2*time.Minute)
			c.Until(time.Minute, func() bool {
				s := c.Object("db").Status
				return s.Primary != old.Key && s.Ready > 0
			})
			awaitWhole(c)
		})
	}
}

func TestPass_PromotesOnlyACopyAndOnlyAfterTheFence(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	o := &object{Name: "db", Spec: Spec{Replicas: 1, Secret: "password"},
		Status: Status{Members: []string{"a", "b"}, Primary: "a", Address: "a 1", Down: now.Add(-grace)}}
	pass := func(tasks ...controller.Task) controllertest.Edits {
		edits, err := controllertest.Pass(t, kind, o, controllertest.Input{Now: now, Tasks: tasks, Slaves: []controller.Slave{{ID: "a"}, {ID: "b"}}})
		require.NoError(t, err)
		return edits
	}
	old, replica := controller.Task{Key: "a", Revision: primary}, controller.Task{Key: "b", Revision: "a 1"}
	require.Zero(t, pass(old, replica))
	replica.Ready = true
	require.Equal(t, []string{"a"}, pass(old, replica).Stops)
	old.Stopping = true
	require.Empty(t, pass(old).Starts)
	require.Equal(t, primary, pass().Starts[0].Revision)
}
