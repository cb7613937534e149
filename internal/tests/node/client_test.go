package node_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func connect(t *testing.T, cluster *clustertest.Cluster) *client.Client {
	c, err := client.New(client.Config{Masters: cluster.Masters(), LeaderWait: testenv.Timeout, Timeout: testenv.Timeout})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// inBackground runs do until the test ends.
func inBackground(t *testing.T, do func(context.Context)) {
	var wg sync.WaitGroup
	wg.Go(func() { do(t.Context()) })
	t.Cleanup(wg.Wait)
}

func TestClusterTaskLifecycle(t *testing.T) {
	t.Parallel()
	cluster, ctx := clustertest.Start(t, clustertest.Config{}), t.Context()
	c := connect(t, cluster)
	var mu sync.Mutex
	var seen []string
	inBackground(t, func(ctx context.Context) {
		_ = c.FollowEvents(ctx, 100, func(e client.Event) error {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, e.Event+" "+string(e.Task)+" "+e.State)
			return nil
		})
	})
	awaitEvent := func(event string) {
		testenv.Eventually(t, event, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return slices.Contains(seen, event)
		})
	}
	awaitEvent("slave admitted  ")
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: "web-1a2b", Name: "web", Resources: resource.Must("cpus:1;mem:32"),
		Command: &offer.Command{Shell: true, Value: "seq 3; echo oops >&2; exec sleep 1000"}}}))
	cfg := cluster.Framework("shop")
	cfg.Roles = []string{"shop"} // the launcher takes them, also for the task that it has queued
	inBackground(t, func(ctx context.Context) { _ = l.Run(ctx, cfg) })
	awaitEvent("task status web-1a2b TASK_RUNNING")

	task, err := c.FindTask(ctx, "", "web-1")
	require.NoError(t, err)
	require.Equal(t, 32.0, task.Resources.Scalar("mem"))
	require.Equal(t, "shop", task.Role)
	require.False(t, task.Updated.IsZero())
	framework, err := c.FindFramework(ctx, "shop")
	require.NoError(t, err)
	require.Equal(t, task.Framework, framework.ID)
	require.Equal(t, 1, framework.Tasks)
	summary, err := c.Summary(ctx)
	require.NoError(t, err)
	require.Equal(t, map[offer.State]int{offer.Running: 1}, summary.Tasks)

	output := func(opts client.OutputOptions) string {
		var out strings.Builder
		require.NoError(t, c.Output(ctx, task, &out, opts))
		return out.String()
	}
	testenv.Eventually(t, "it has printed", func() bool { return output(client.OutputOptions{Stderr: true}) == "oops\n" })
	require.Equal(t, "2\n3\n", output(client.OutputOptions{Tail: 2}))
	require.Empty(t, output(client.OutputOptions{Tail: -1}))

	s, err := c.Exec(ctx, task, isolation.ExecSpec{Command: offer.Command{Shell: true, Value: "tr a-z A-Z; exit 3"}, Stdin: true})
	require.NoError(t, err)
	go func() {
		_, _ = io.WriteString(s, "typed")
		_ = s.CloseStdin()
	}()
	var echoed strings.Builder
	exit, err := s.Wait(&echoed, io.Discard)
	require.NoError(t, err)
	require.Equal(t, 3, exit.Code)
	require.Equal(t, "TYPED", echoed.String())

	require.ErrorIs(t, c.Kill(ctx, task.Framework, "nothing"), client.ErrNotFound)
	require.NoError(t, c.Kill(ctx, task.Framework, task.ID))
	require.Equal(t, "1\n2\n3\n", output(client.OutputOptions{Follow: true}))
	require.NoError(t, c.Wait(ctx, task))
	awaitEvent("task killed web-1a2b ")
	awaitEvent("task status web-1a2b TASK_KILLED")
}

func TestClusterFailover(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	cluster, ctx := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3}), t.Context()
	c := connect(t, cluster)
	leader := cluster.Leader()
	var survivor client.Slave
	testenv.Eventually(t, "the slave is listed", func() bool {
		var err error
		survivor, err = c.FindSlave(ctx, "node"+string(rune('0'+(leader+1)%3)))
		return err == nil
	})
	connected, drained := make(chan struct{}), errors.New("drained")
	once, followed := sync.OnceFunc(func() { close(connected) }), make(chan error, 1)
	inBackground(t, func(ctx context.Context) {
		followed <- c.FollowEvents(ctx, 1, func(e client.Event) error {
			if once(); e.Event == "slave draining" && e.Slave == survivor.ID {
				return drained
			}
			return nil
		})
		once()
	})
	<-connected
	quota := client.Quota{Limit: resource.Quantities{{Name: "cpus", Amount: 2500}}}
	require.NoError(t, c.SetQuota(ctx, "web", quota))

	cluster.Kill(leader)
	require.NoError(t, c.SetWeight(ctx, "web", 2000))
	require.NoError(t, c.Drain(ctx, survivor.ID, offer.Drain{MaxGrace: -1}))
	require.Equal(t, drained, <-followed)
	testenv.Eventually(t, "the new leader has both settings", func() bool {
		roles, err := c.Roles(ctx)
		return err == nil && slices.ContainsFunc(roles, func(r client.Role) bool { return r.Name == "web" && r.Weight == 2000 && r.Limit["cpus"] == 2500 })
	})
	rejected, ok := errors.AsType[*client.Error](c.Deactivate(ctx, "s-99"))
	require.True(t, ok)
	require.Equal(t, offer.ReasonUnknownID, rejected.Reason)
}
