package framework_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// The master sends no heartbeats, but answers on new connections, as just after a partition.
func TestSilentConnection_IsKeptIfLeavingKillsTheTasks(t *testing.T) {
	const atOnce = -1
	for name, c := range map[string]struct {
		configured, updated time.Duration
		lost                int
	}{
		"with failover":      {lost: 1},
		"without failover":   {configured: atOnce},
		"updated to without": {updated: atOnce},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				network := memtransport.New()
				m := startMaster(t, ctx, network, "m:1", 5)
				events := &counter{}
				cfg := framework.Config{Name: "test", Masters: []string{"m:1"}, Network: network, FailoverTimeout: c.configured}
				s, err := framework.New(cfg, events)
				require.NoError(t, err)
				done := make(chan error, 1)
				go func() { done <- s.Run(ctx) }()
				<-s.Ready()

				if c.updated != 0 {
					cfg.FailoverTimeout = c.updated
					require.NoError(t, s.UpdateFramework(cfg))
				}
				time.Sleep(45 * time.Second)
				lost := events.get(&events.lost)

				cancel()
				require.NoError(t, <-done)
				m.kill()
				require.Equal(t, c.lost, lost)
			})
		})
	}
}
