//go:build integration

package careless

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
)

// Without a Detector, the first dial is on a goroutine that searches among Config.Masters.
func TestExitDuringTheSearchForTheLeader(t *testing.T) {
	for name, start := range map[string]func(*host){
		"framework": func(h *host) {
			h.runFramework(func(c *framework.Config) { c.Network = network{h, "framework"} })
		},
		"slave": func(h *host) {
			cfg := h.slaveConfig()
			cfg.Network = network{h, "slave"}
			h.runSlave(cfg)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := story{play: func(h *host) {
				start(h)
				h.pass(5 * time.Second)
				assert.Error(h, h.ctx.Err(), "Run has not returned")
			}}.run(t, name+".Network.Dial", exits)

			require.ErrorContains(t, h.failure, "runtime.Goexit")
			require.ErrorContains(t, h.failure, h.site)
		})
	}
}
