package node_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// One call reads a job's log while it runs, during an election, and after its slave is gone.
func TestLog_LiveAndStored(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	cluster, ctx := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 4}), t.Context()
	c, err := client.New(client.Config{Masters: cluster.Masters(), LeaderWait: 1, Timeout: testenv.Timeout})
	require.NoError(t, err)
	defer c.Close()
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	cfg := cluster.Framework("ci")
	cfg.StandBy = true
	inBackground(t, func(ctx context.Context) { _ = l.Run(ctx, cfg) })
	require.NoError(t, l.Enqueue(ctx, launcher.Task{Slave: cluster.Node(3).Slave().ID(), Task: offer.Task{
		ID: "test", Resources: resource.Must("cpus:1;mem:32"),
		Command: &offer.Command{Shell: true, Value: "echo red >report; seq 3; exec sleep 1000"},
		Files:   &offer.Files{Outputs: []string{"binary", "*.xml", "report"}, OutputsOnFailure: true, Logs: true},
	}}))
	var j job.Job
	log := func(tail int) string {
		var out strings.Builder
		if err := c.Log(ctx, j.Log(), &out, client.OutputOptions{Tail: tail}); err != nil {
			return err.Error()
		}
		return out.String()
	}
	testenv.Eventually(t, "it has printed", func() bool {
		j, err = l.Inspect(ctx, "test")
		return err == nil && log(0) == "1\n2\n3\n"
	})
	leader := cluster.Leader()
	cluster.Crash(leader)
	require.Equal(t, "2\n3\n", log(2))
	cluster.Restart(leader)

	require.NoError(t, l.Cancel(ctx, "test"))
	testenv.Eventually(t, "it has ended", func() bool {
		j, err = l.Inspect(ctx, "test")
		return err == nil && j.State == job.Cancelled
	})
	cluster.Kill(3)
	require.Equal(t, "2\n3\n", log(2))
	report, err := c.OpenFile(ctx, j.Outputs, "./report")
	require.NoError(t, err)
	defer report.Close()
	text, err := io.ReadAll(report)
	require.NoError(t, err)
	require.Equal(t, "red\n", string(text))
	_, err = c.OpenFile(ctx, j.Outputs, "binary")
	require.ErrorIs(t, err, client.ErrNotFound)
}
