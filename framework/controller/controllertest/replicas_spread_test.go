package controllertest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// zonedConfig has six slaves. Slave i is in the zone z(i/2).
func zonedConfig() controllertest.Config {
	cfg := replicaConfig()
	for zone := range 3 {
		attributes := []offer.Attribute{{Name: "zone", Text: fmt.Sprint("z", zone)}}
		cfg.Cluster.SlaveGroups = append(cfg.Cluster.SlaveGroups, frameworktest.SlaveGroup{Count: 2, Attributes: attributes})
	}
	return cfg
}

func copiesByZone(c *setCluster, name string) []int {
	counts := make([]int, 3)
	for _, p := range c.Live(name) {
		counts[p.Slave/2]++
	}
	return counts
}

func TestSpreadBy_StaysEvenThroughDeploysAndDrains(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	controllertest.Run(t, withReplicas, zonedConfig(), func(c *setCluster) {
		requireEven := func(after string) {
			for _, name := range names {
				awaitDone(c, name)
				counts := copiesByZone(c, name)
				require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1, "%s has %v after %s", name, counts, after)
			}
		}

		for release := range 3 {
			for i, name := range names {
				c.Apply(name, []setSpec{{Command: fmt.Sprint("good ", release), Count: 2 + i, SpreadBy: "zone", Unavailable: i % 2}})
			}
			requireEven("a deploy")

			c.DrainSlave(2*release, time.Minute)
			c.Run(70 * time.Second)
			requireEven("a drain")
		}
	})
}

func TestSpreadBy_CopiesOfALostZoneGoToBothOthers(t *testing.T) {
	controllertest.Run(t, withReplicas, zonedConfig(), func(c *setCluster) {
		rollOut(c, setSpec{Command: "good", Count: 6, SpreadBy: "zone"})
		c.LoseSlave(4, time.Hour)
		c.LoseSlave(5, time.Hour)
		c.Run(2 * time.Minute)
		require.Equal(t, []int{3, 3, 0}, copiesByZone(c, "a"))
	})
}

// The room that the master keeps for a stopped copy does not override its successor's preference.
func TestReplicas_FollowANewPreference(t *testing.T) {
	controllertest.Run(t, withReplicas, zonedConfig(), func(c *setCluster) {
		rollOut(c, setSpec{Command: "good", Count: 6, PreferredZone: "z0"})
		rollOut(c, setSpec{Command: "good", Count: 6, PreferredZone: "z2"})
		require.Equal(t, []int{0, 0, 6}, copiesByZone(c, "a"))
	})
}
