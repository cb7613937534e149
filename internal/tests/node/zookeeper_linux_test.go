//go:build integration

package node_test

import (
	"context"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/slave"
)

// runOnZooKeeper is quoted in docs/embedding.md.
func runOnZooKeeper(ctx context.Context, ensemble, dir, address, token string) error {
	creds, err := pki.Open(ctx, pki.Config{Dir: filepath.Join(dir, "pki"), Address: address, Token: token})
	check(err)
	elector, err := zookeeper.New(zookeeper.Config{Address: ensemble, Dir: filepath.Join(dir, "master")})
	check(err)
	detector, err := zookeeper.NewDetector(zookeeper.DetectorConfig{Address: ensemble})
	check(err)
	defer detector.Close()

	node, err := meros.New(meros.Config{
		Dir:         dir,
		Listen:      address,
		Credentials: creds,
		Master:      master.Config{Election: elector},
		Slave:       slave.Config{Detector: detector},
		Framework:   framework.Config{Detector: detector},
	})
	check(err)
	check(node.Register("marathon", marathon.Service(marathon.Config{})))
	return node.Run(ctx)
}

func TestZooKeeper_TheDocumentedNodesFormASecuredCluster(t *testing.T) {
	testenv.Programs(t, "java")
	t.Parallel()
	servers, err := zkserver.Start(zkserver.Options{Dir: t.TempDir()})
	require.NoError(t, err)
	defer zkserver.Close(servers)
	ensemble := "zk://meros:password@" + servers[0].Address + "/product"

	ctx, stop := context.WithCancel(bounded(t))
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()
	start := func(dir, address, token string) {
		nodes.Go(func() { assert.NoError(t, runOnZooKeeper(ctx, ensemble, dir, address, token)) })
	}
	dir, address := testenv.WorkDir(t), freeAddress(t)
	tokens, err := pki.Init(pki.InitConfig{Dir: filepath.Join(dir, "pki"), Address: address, Groups: []string{"master", "slave", "framework"}})
	require.NoError(t, err)
	start(dir, address, "")
	start(testenv.WorkDir(t), freeAddress(t), tokens.Master)

	admin, err := pki.Open(ctx, pki.Config{Dir: t.TempDir(), Token: tokens.Admin})
	require.NoError(t, err)
	cluster, err := client.New(client.Config{Masters: []string{address}, TLS: admin.TLS(), TLSDomain: admin.Domain()})
	require.NoError(t, err)
	defer cluster.Close()
	testenv.Eventually(t, "both slaves register", func() bool {
		slaves, _ := cluster.Slaves(ctx)
		return len(slaves) == 2
	})
	_, err = marathon.NewClient(cluster, "marathon").Apps(ctx)
	require.NoError(t, err)
}
