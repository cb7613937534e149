package efficiency

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

const (
	slaves = 4
	// settle is enough virtual time for all nodes to connect, or for their last writes to end.
	settle = 3 * time.Second
)

type delays struct{ logFlush, slaveFlush, roundTrip time.Duration }

// withCluster starts the masters, slaves with so many cpus in all, and a launcher, and calls use.
func withCluster(t *testing.T, d delays, cpus int, newRunner func() isolation.Runner, use func(*launcher.Launcher)) {
	quiet := slog.New(slog.DiscardHandler)
	network := memtransport.New()
	link := delayline.NewStream(delayline.Link{Delay: d.roundTrip / 2})
	slavesDir := synccluster.MemoryDir(t)

	// Virtual time stands still while a goroutine waits for a mutex. So the disks are fast while nodes
	// start and stop, and the log is never compacted: those may wait for a lock that a flush holds.
	var slowDisks atomic.Bool
	osfile.BeforeSyncData = func(f *os.File) {
		switch {
		case !slowDisks.Load():
		case strings.HasPrefix(f.Name(), slavesDir):
			time.Sleep(d.slaveFlush)
		default:
			time.Sleep(d.logFlush)
		}
	}
	t.Cleanup(func() {
		time.Sleep(settle)
		osfile.BeforeSyncData = nil
	})

	masters := synccluster.New(t, network, synccluster.MemoryDir)
	masters.Raft.SnapshotThreshold = 1_000_000
	masters.NewMaster = func(i int, cfg master.Config) (*master.Master, error) {
		cfg.Network = distantHost{network.From(synccluster.Host(i)), link}
		cfg.Logger = quiet
		return master.New(cfg)
	}
	addresses := masters.StartAll()
	t.Cleanup(masters.StopAll)
	leader := synccluster.Host(masters.Leader())

	for i := range slaves {
		name := fmt.Sprint("s", i+1)
		executors, err := network.Listen(t.Context(), name+":0")
		require.NoError(t, err)
		s, err := slave.New(slave.Config{
			WorkDir:   filepath.Join(slavesDir, name),
			Hostname:  name,
			Masters:   addresses,
			Network:   distantHost{network.From(name), link},
			Executors: executors,
			Runner:    newRunner(),
			Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:4096", cpus/slaves)),
			Logger:    quiet,
		})
		require.NoError(t, err)
		synccluster.Run(t, s.Run)
	}

	queue, err := launcher.New(launcher.Config{Store: store.InCluster(), Logger: quiet})
	require.NoError(t, err)
	synccluster.Run(t, func(ctx context.Context) error {
		return queue.Run(ctx, framework.Config{Name: "queue", Masters: addresses, Network: network.From(leader), Logger: quiet})
	})
	time.Sleep(settle)

	slowDisks.Store(true)
	use(queue)
	slowDisks.Store(false)
	time.Sleep(settle)
}

// A distantHost dials every connection through a slow link.
type distantHost struct {
	*memtransport.Endpoint
	link *delayline.Stream
}

func (h distantHost) Dial(ctx context.Context, address string) (net.Conn, error) {
	return h.link.Dial(ctx, func() (net.Conn, error) { return h.Endpoint.Dial(ctx, address) })
}
