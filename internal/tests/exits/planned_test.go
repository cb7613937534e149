//go:build integration

package exits

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (c *cluster) awaitFailedCheck(limit time.Duration, problem string) {
	c.t.Helper()
	c.await(problem, limit, func() bool {
		out, err := c.try("", "status --check")
		return err != nil && strings.Contains(out, problem)
	})
}

func TestPlanned_RollingRestartOfMasters(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		names := []string{"master", "second", "third"}
		addresses := []string{masterAddress, "127.0.0.2:1", "127.0.0.3:1"}
		start := func(i int) *node { return c.startMasterAt(names[i], addresses[i], c.peerToken) }
		masters := []*node{c.master, start(1), start(2)}
		time.Sleep(10 * time.Second)
		login := c.newToken("token create admin --join --group admin --group operator") // it names all three
		t.Setenv("MEROS_CONFIG", c.path("again", "contexts.yaml"))
		c.run("login " + login)
		c.join("ash", permanent)
		c.apply(appWithVolume("db", ""))
		c.run("quota data --guarantee cpus:1")
		time.Sleep(10 * time.Second)

		c.quietly(func() {
			for i := range masters { // the first leads
				require.NoError(t, masters[i].stop())
				c.run("status --check")
				time.Sleep(15 * time.Second)
				masters[i] = start(i)
			}
		})
		require.Len(t, c.startsOf("db"), 1)

		require.NoError(t, masters[0].stop())
		c.awaitFailedCheck(50*time.Second, "[master-unreachable, warning")
		require.NoError(t, masters[1].stop())
		c.awaitFailedCheck(10*time.Second, "[no-leader, critical")
	})
}

func TestPlanned_MaintenanceOfAnOnlyVolume(t *testing.T) {
	for name, tc := range map[string]struct{ away, failover bool }{
		"Connected":     {},
		"AwayNewLeader": {away: true, failover: true},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				m := c.join("going", permanent)
				c.apply(appWithVolume("db", ""))
				c.join("ash", permanent)
				ends := time.Now().Add(150 * time.Second)

				c.quietly(func() {
					c.run("drain --wait --deadline 1s going")
					c.takeDown(m, time.Until(ends))
					if tc.away {
						vanish(m)
					}
				})
				if tc.failover {
					require.NoError(t, c.master.stop())
					c.startMaster()
					time.Sleep(5 * time.Second)
				}
				c.quietly(func() { time.Sleep(time.Until(ends) - 50*time.Second) })
				require.Contains(t, c.run("status"), "[service-unavailable, info")

				c.awaitFailedCheck(50*time.Second, "[service-unavailable, critical")
			})
		})
	}
}

func TestPlanned_ADrainExcusesNoOutage(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("going", permanent)
		c.apply(appWithVolume("db", ""))
		c.join("ash", permanent)

		c.run("drain --wait --deadline 1s going")
		c.awaitFailedCheck(50*time.Second, "[service-unavailable, critical")
	})
}
