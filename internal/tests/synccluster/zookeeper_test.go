package synccluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A slave that knows only the ensemble learns from the leader where to report. This test runs in real
// time.
func TestHandover_ZooKeeper(t *testing.T) {
	testenv.Require(t, zkserver.Missing())
	t.Parallel()
	servers, err := zkserver.Start(zkserver.Options{Dir: t.TempDir()})
	require.NoError(t, err)
	defer zkserver.Close(servers)
	ensemble, network := zkserver.URL(servers, "/test"), newNetwork()
	var masters []*master.Master
	for _, name := range []string{"m1", "m2"} {
		elector, err := zookeeper.New(zookeeper.Config{Address: ensemble, Dir: synccluster.MemoryDir(t)})
		require.NoError(t, err)
		m, stop := synccluster.RunMaster(t, master.Config{Election: elector, Listen: name + ":5050", Network: network.from(name),
			PingInterval: 200 * time.Millisecond, MaxMissedPings: 100})
		defer stop()
		masters = append(masters, m)
		testenv.Eventually(t, "it knows the leader", func() bool { _, ok := m.Leader(); return ok })
	}
	detector, err := zookeeper.NewDetector(zookeeper.DetectorConfig{Address: ensemble})
	require.NoError(t, err)
	defer detector.Close()
	executors, err := network.Listen(t.Context(), "s:0")
	require.NoError(t, err)
	s, err := slave.New(slave.Config{WorkDir: synccluster.MemoryDir(t), Detector: detector, Network: network.from("s"), Hostname: "s",
		Runner: &isolationtest.Runner{}, Executors: executors, Resources: resource.Must("cpus:1;mem:64")})
	require.NoError(t, err)
	stop := synccluster.Run(t, s.Run)
	defer stop()
	// The leader reads the list of masters twice a second, and its pings carry it.
	testenv.Eventually(t, "the slave has had many pings", func() bool { return s.ID() != "" && network.reads.Load() > 30 })

	network.Cut("m1", "s")
	testenv.Eventually(t, "the follower leads", func() bool { _, ok := masters[1].Leading(); return ok })
}
