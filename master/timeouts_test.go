package master

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/core/mastercore"
)

func TestConfig_SlaveTimeouts(t *testing.T) {
	for name, c := range map[string]struct {
		cfg                         Config
		ping, reregister, reconnect time.Duration
	}{
		"default": {Config{}, 3 * time.Second, 15 * time.Second, 0},
		"compat":  {Config{MesosCompat: true}, 15 * time.Second, 10 * time.Minute, 0},
		"explicit values win": {Config{MesosCompat: true, PingInterval: time.Second, ReregisterTimeout: time.Minute},
			time.Second, time.Minute, time.Minute},
	} {
		core := c.cfg.withTimeouts(mastercore.Config{})
		ping, reregister := core.Timeouts(10)
		assert.Equal(t, c.ping, ping, name)
		assert.Equal(t, c.reregister, reregister, name)
		assert.Equal(t, c.reconnect, core.ReconnectTimeout, name)
	}
}
