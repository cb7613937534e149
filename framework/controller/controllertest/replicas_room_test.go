package controllertest_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/controllertest"
)

// fillAndQueue fills the cluster's 16 cpus with the object "a", and lets the object "b" wait for room.
func fillAndQueue(t *testing.T, c *setCluster, s setSpec) {
	rollOut(c, s)
	c.Apply("b", []setSpec{{Command: "waits", Count: s.Count, CPUs: s.CPUs}})
	c.Run(10 * time.Second)
	require.Empty(t, c.Live("b"))
}

func TestReplicas_ScaleInFreesRoom(t *testing.T) {
	for _, count := range []int{0, 3} {
		controllertest.Run(t, withReplicas, replicaConfig(), func(c *setCluster) {
			fillAndQueue(t, c, setSpec{Command: "good", Count: 4, CPUs: "4"})
			rollOut(c, setSpec{Command: "good", Count: count, CPUs: "4"})
			c.Run(10 * time.Second)
			require.Len(t, c.Live("b"), 4-count)
		})
	}
}

func TestReplicas_UpdateKeepsItsRoom(t *testing.T) {
	for name, next := range map[string]setSpec{
		"in place": {Command: "good 2", Count: 8, CPUs: "2", Unavailable: 1},
		// Each new copy needs the rooms of two old ones, on one slave.
		"fewer, larger copies": {Command: "good 2", Count: 2, CPUs: "4", Surge: 2},
	} {
		t.Run(name, func(t *testing.T) {
			controllertest.Run(t, withReplicas, replicaConfig(), func(c *setCluster) {
				fillAndQueue(t, c, setSpec{Command: "good 1", Count: 8, CPUs: "2"})
				require.Less(t, rollOut(c, next), 5*time.Minute)
			})
		})
	}
}

// The trials of other objects take no more from an update than their places.
func TestReplicas_BrokenObjectsBlockNoUpdate(t *testing.T) {
	controllertest.Run(t, withReplicas, replicaConfig(), func(c *setCluster) {
		rollOut(c, setSpec{Command: "good 1", Count: 2})
		for _, command := range []string{"good", "unhealthy"} {
			for i := range 20 {
				c.Apply("broken-"+strconv.Itoa(i), []setSpec{{Command: command, Count: 1}})
			}
			c.Run(10 * time.Second)
		}

		require.Less(t, rollOut(c, setSpec{Command: "good 2", Count: 2}), 90*time.Second)
	})
}
