//go:build integration

package exits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The wait for a silent machine grows with the age of batch work, but not with that of a service.
func TestVanish_OldWorkIsReplacedInTime(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		going := c.join("going", permanent)
		c.apply(`{id: /app, cmd: serve app}`)
		c.apply(`{kind: daemon, name: endless, spec: {endless: true}}`)
		c.apply(`{kind: daemon, name: object, spec: {}}`)
		c.run("submit -- work batch")
		require.NoError(t, workflow.Submit(t.Context(), c.queue, "workflow", "workflow"))
		time.Sleep(2 * time.Hour)

		c.join("ash", permanent)
		c.join("birch", permanent)
		vanish(going)
		vanished := time.Now()
		for _, stage := range []struct {
			until    time.Duration
			replaced int // of the kinds below
		}{{30 * time.Second, 1}, {time.Minute, 2}, {5 * time.Minute, 2}, {6 * time.Minute, 5}} {
			time.Sleep(time.Until(vanished.Add(stage.until)))
			for i, kind := range []string{"app", "endless", "object", "batch", "workflow"} {
				assert.Equal(t, i < stage.replaced, len(c.startsOf(kind)) == 2, "%s after %v: %v", kind, stage.until, c.startsOf(kind))
			}
		}
	})
}
