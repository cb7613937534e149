package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

func TestGrowth_ShrunkResourcesChangeNothing(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	plain := releasedNode(t)
	n := startStoredNode(t, plain)
	sandbox := n.startWaiter(plain.Dir)
	n.stop()

	shrunk := plain
	shrunk.Listen = freeAddress(t)
	shrunk.Masters = []string{shrunk.Listen}
	shrunk.Secret = firstSecret
	shrunk.Slave.Resources = resource.Must("cpus:2;mem:16")
	requireRefusedUnchanged(t, shrunk, "in use (allowed: at least those")

	plain.Slave.Resources = resource.Must("cpus:1;mem:512;disk:1024;ports:[31000-31009]") // the task still fits
	n = startStoredNode(t, plain)
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, "proceed"), nil, 0o644))
	waited, err := n.jobs.Wait(n.ctx, "waiter")
	require.NoError(t, err)
	require.NoError(t, waited.Err())
}

// Some faults of the host show only when the slave prepares it, which is after the master's start.
func TestGrowth_LateFailuresAreNoDeadEnd(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	failLate := func(cfg meros.Config) {
		cfg.Slave.RuntimeDir = filepath.Join(testenv.WorkDir(t), "file")
		require.NoError(t, os.WriteFile(cfg.Slave.RuntimeDir, nil, 0o600))
		node := newNode(t, cfg)
		require.ErrorContains(t, node.Run(bounded(t)), cfg.Slave.RuntimeDir)
		require.NotNil(t, node.Master())
	}
	old := releasedNode(t)
	grown := old
	grown.Listen = freeAddress(t)
	failLate(grown)
	n := startStoredNode(t, old)
	n.requireStoredWork()
	n.stop()

	grown.Masters = []string{grown.Listen}
	grown.Secret = firstSecret
	failLate(grown)
	startStoredNode(t, grown).requireStoredWork()
}
