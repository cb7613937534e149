package master_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master"
)

// A master whose loop stands still sends no heartbeats, but goes on saying who leads.
func TestStalledLeader_CostsNoFrameworkItsLead(t *testing.T) {
	testenv.Integration(t) // slow
	synctest.Test(t, func(t *testing.T) {
		network := memtransport.New()
		cluster := synccluster.New(t, network, synccluster.MemoryDir)
		cluster.NewMaster = func(_ int, cfg master.Config) (*master.Master, error) { return master.New(cfg) }
		addresses := cluster.StartAll()
		defer cluster.StopAll()
		m := cluster.Masters[cluster.Leader()]

		var instances []*synccluster.Process
		for range 2 {
			l, err := launcher.New(launcher.Config{Store: store.InCluster()})
			require.NoError(t, err)
			cfg := framework.Config{Name: "queue", StandBy: true, Masters: addresses, Network: network}
			instances = append(instances, synccluster.Start(t.Context(), func(ctx context.Context) error { return l.Run(ctx, cfg) }))
			time.Sleep(5 * time.Second)
		}

		for _, pause := range []time.Duration{5 * time.Second, 20 * time.Second} {
			for range 5 {
				resume := m.Stall(t.Context())
				time.Sleep(pause)
				resume()
				time.Sleep(10*time.Second + 700*time.Millisecond) // to another phase of the heartbeats
				require.Empty(t, instances[0].Done, "it was replaced after a pause of %v", pause)
			}
		}
		for _, instance := range instances {
			require.NoError(t, instance.Stop())
		}
	})
}
