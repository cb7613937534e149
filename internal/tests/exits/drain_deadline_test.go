//go:build integration

package exits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDrainWait_FailsIfTheDeadlineCausesAnOutage(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("going", permanent)
		c.apply(`{id: /web, cmd: serve web, instances: 3}`)
		c.apply(`{id: /pod, containers: [
			{name: a, resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: serve pod}}},
			{name: b, resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: serve pod}}}]}`)
		c.join("ash", permanent).kernel.broken.Store(true)

		out, err := c.try("", "drain --wait --deadline 10s going")
		require.ErrorContains(t, err, "/web has 0 available (minimum 3), and a replacement failed", out)
		require.ErrorContains(t, err, "/pod has 0 available (minimum 2), and a replacement failed")

		time.Sleep(time.Minute)
		_, err = c.try("", "drain --wait --deadline 10s going")
		require.ErrorContains(t, err, "/web has 0 available (minimum 3)", "the command is repeated")
		c.run("drain --wait --deadline 0 going")

		c.run("apps delete --yes /web")
		time.Sleep(2 * time.Second)
		_, err = c.try("", "drain --wait going")
		require.ErrorContains(t, err, "/pod")
		require.NotContains(t, err.Error(), "/web")
	})
}

func TestDrainWait_FailsForAControllersService(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("going", permanent)
		c.apply(`{kind: daemon, name: shop, spec: {copies: 2}}`)
		c.join("ash", permanent).kernel.broken.Store(true)

		for range 2 {
			out, err := c.try("", "drain --wait --deadline 10s going")
			require.ErrorContains(t, err, "shop~copies has 0 available", out)
			time.Sleep(time.Minute)
		}
	})
}

func TestDrainWait_ASlowReplacement(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("ash", permanent)
		c.apply(`{id: /web, cmd: serve web, upgradeStrategy: {minUptimeSeconds: 20}}`)
		c.join("birch", permanent)

		out, err := c.try("", "drain --wait --deadline 5s ash")
		require.ErrorContains(t, err, "/web has 0 available (minimum 1) until a replacement is ready", out)
		time.Sleep(20 * time.Second)
		require.NotContains(t, c.run("drain --wait ash"), "deadline passed", "it has recovered")
		c.run("reactivate ash")

		require.NotContains(t, c.run("drain --wait birch"), "deadline passed")
		c.run("reactivate birch")
		require.NotContains(t, c.run("drain --wait --deadline 0 ash"), "deadline passed")
	})
}

// Such apps go down at every drain, and the operator's script must go on to reactivate the slave.
func TestDrainWait_OnlyWarnsOfAppsThatCannotMove(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.join("going", permanent)
		c.apply(appWithVolume("db", ""))
		c.apply(`{id: /pinned, cmd: serve pinned, constraints: [[hostname, IS, going]]}`)
		c.join("ash", permanent)

		require.Regexp(t, "deadline passed.*/pinned", c.run("drain --wait --deadline 5s going"))
	})
}
