//go:build integration

package exits

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The commands recognize the launcher's warning by its words, so this test needs the real launcher.
func TestCancel_WarnsOnlyWhileTheSlaveIsAway(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		const warning = "may still run"
		views := []string{"batch show one", "batch show many", "batch list --name one", "batch list --name many", "get batch"}
		allViews := func(warn bool) func() bool {
			return func() bool {
				for _, view := range views {
					if strings.Contains(c.run(view), warning) != warn {
						return false
					}
				}
				return true
			}
		}
		c.join("ash", permanent)
		c.run("submit --id one --name one -- work batch")
		c.run("submit --id many --name many --count 2 -- work gang")
		c.await("the jobs", time.Minute, func() bool { return c.running("batch") == 1 && c.running("gang") == 2 })

		c.network.Cut("ash", masterHost)
		c.network.Reset("ash", masterHost)
		c.run("batch cancel one")
		c.run("batch cancel many")
		c.await("the warnings", 15*time.Minute, allViews(true))

		c.network.Heal("ash", masterHost)
		c.await("the end of the warnings", 2*time.Minute, allViews(false))
		require.Contains(t, c.run("batch show one"), "the task has ended")
	})
}
