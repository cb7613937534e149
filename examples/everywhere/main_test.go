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

func TestLength(t *testing.T) { demotest.MaxLines(t, "everywhere.go", 80) }

func TestDemo(t *testing.T) {
	testenv.Integration(t) // it waits for real timers
	t.Parallel()
	require.NoError(t, demo.Run(t.Context(), t.Output(), kind, show))
}

// The simulator puts every third slave in rack r0.
func TestSimulated_OneOnEachMatchingSlave(t *testing.T) {
	controllertest.Run(t, kind, demotest.Config(), func(c *cluster) {
		c.Always("only matching slaves run it", func() bool {
			return !slices.ContainsFunc(c.Live("agent"), func(p controllertest.Process) bool { return p.Slave%3 != 0 })
		})
		rack := []string{"rack:r0"}
		c.Apply("agent", Spec{"v1", rack})
		c.Trouble(3*time.Minute,
			func() { c.Apply("agent", Spec{"v2", rack}) },
			func() { c.AddSlaves(frameworktest.SlaveGroup{Count: 2}) })
		c.Eventually("each has one task of v2", func() bool {
			var slaves []int
			for _, p := range c.Live("agent") {
				if p.Task.Command.Value != "v2" {
					return false
				}
				slaves = append(slaves, p.Slave)
			}
			slices.Sort(slaves)
			return slices.Equal(slaves, []int{0, 3, 6}) && c.Object("agent").Status == Status{3, 3}
		})
	})
}

func TestPass_StopsTheTaskOfAGoneSlave(t *testing.T) {
	o := &controller.Object[Spec, Status]{Spec: Spec{Command: "v1"}}
	edits, err := controllertest.Pass(t, kind, o, controllertest.Input{
		Tasks: []controller.Task{{Key: "s-1", Revision: controller.Revision("v1")}},
	})
	require.NoError(t, err)
	require.Equal(t, []string{"s-1"}, edits.Stops)
}
