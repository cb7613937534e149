package clustertest_test

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// The cluster keeps its state and its slaves' identities through the loss of the leader, and
// through a restart of every node.
func TestKillAndRestart(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 4})
	require.Equal(t, 4, c.Len())
	require.Nil(t, c.Node(3).Master())
	ids := func() (out []offer.SlaveID) {
		for i := range c.Len() {
			out = append(out, c.Node(i).Slave().ID())
		}
		return out
	}
	before := ids()
	require.NotContains(t, before, offer.SlaveID(""))

	first := c.Leader()
	c.Kill(first)
	require.NotEqual(t, first, c.Leader())

	for i := range c.Len() {
		c.Kill(i)
	}
	for i := range c.Len() {
		c.Restart(i) // the first has no majority yet, and must not wait for one
	}
	require.Equal(t, before, ids())
}

// A task outlives its killed node, but not the test.
func TestCleanupKillsTasksOfKilledNodes(t *testing.T) {
	t.Parallel()
	var pid atomic.Int64
	alive := func() bool { return syscall.Kill(int(pid.Load()), 0) == nil }
	var dir string
	t.Run("cluster", func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Config{Configure: func(_ int, cfg *meros.Config) {
			dir = cfg.Dir
			cfg.Slave.Observer.Started = func(_ string, p int) { pid.Store(int64(p)) }
		}})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		launched := false
		require.NoError(t, framework.Run(ctx, c.Framework("sleeper"), framework.Funcs{
			OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
				if launched {
					return nil
				}
				launched = true
				return s.Launch(offers[0], offer.Task{ID: "t", Resources: resource.Must("cpus:1;mem:32"),
					Command: &offer.Command{Shell: true, Value: "exec sleep 1000"}})
			},
			OnStatus: func(context.Context, *framework.Session, offer.Status) error { stop(); return nil },
		}))
		c.Kill(0)
		require.Positive(t, pid.Load())
		require.True(t, alive())
	})
	require.Positive(t, pid.Load())
	testenv.Eventually(t, "the task has ended", func() bool { return !alive() })
	require.NoDirExists(t, dir)
}
