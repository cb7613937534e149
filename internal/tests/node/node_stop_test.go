package node_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// blockOnce runs until it is stopped in its first attempt, and returns the ID of any other.
var blockOnce = task.Func("block-once", func(ctx context.Context, first offer.TaskID) (offer.TaskID, error) {
	if task.Attempt(ctx) == first {
		<-ctx.Done()
	}
	return task.Attempt(ctx), ctx.Err()
})

// A call that its node's stop interrupts is lost, and so is repeated although failures are not.
func TestNodeStop_InterruptedCallsAreRepeated(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	cfg := meros.Config{Dir: testenv.WorkDir(t), Listen: freeAddress(t),
		Slave: slave.Config{TasksEndWithNode: true, Resources: resource.Must("cpus:4;mem:1024")}}
	start := func() (*meros.Node, *launcher.Launcher, func() error) {
		n := newNode(t, cfg)
		jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
		require.NoError(t, err)
		require.NoError(t, n.Register("jobs", jobs.Serve))
		return n, jobs, run(t, n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	defer cancel()
	n, jobs, stop := start()
	require.NoError(t, blockOnce.Submit(ctx, jobs, "cold", "cold"))
	require.NoError(t, blockOnce.With(task.Options{Warm: true}).Submit(ctx, jobs, "warm", "warm"))
	masters, err := meros.NewClient(n)
	require.NoError(t, err)
	defer masters.Close()
	testenv.Eventually(t, "both calls run", func() bool {
		summary, err := masters.Summary(ctx)
		return err == nil && summary.Tasks[offer.Running] == 2
	})
	require.NoError(t, stop())

	_, jobs, _ = start()
	for _, id := range []string{"cold", "warm"} {
		attempt, err := blockOnce.Wait(ctx, jobs, id)
		require.NoError(t, err)
		require.EqualValues(t, id+".2", attempt)
	}
}

// The stop reports the instance's task as gone, which must not make its framework give up the volume.
func TestNodeStop_InstanceGetsItsVolumeBack(t *testing.T) {
	t.Parallel()
	cfg := meros.Config{Dir: testenv.WorkDir(t), Listen: freeAddress(t),
		Slave: slave.Config{TasksEndWithNode: true, Resources: resource.Must("cpus:4;mem:1024;disk:100")}}
	apps := "http://" + cfg.Listen + "/service/marathon/v2/apps"
	const app = `{"id":"/db","cpus":0.1,"mem":32,"portDefinitions":[],"cmd":"echo started >> data/starts; exec sleep 200",
		"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}`
	for starts := 1; starts <= 2; starts++ {
		n := newNode(t, cfg)
		require.NoError(t, n.Register("marathon", marathon.Service(marathon.Config{Framework: framework.Config{Roles: []string{"db"}}})))
		stop := run(t, n)
		awaitText(t, apps, "apps")
		if starts == 1 {
			status, answer := request(t, http.MethodPost, apps, app)
			require.Equal(t, http.StatusCreated, status, answer)
		}
		testenv.Eventually(t, "each start has added a line to the one volume", func() bool {
			volumes, _ := filepath.Glob(filepath.Join(cfg.Dir, "slave/volumes/roles/db/*"))
			if len(volumes) != 1 {
				return false
			}
			lines, _ := os.ReadFile(filepath.Join(volumes[0], "starts"))
			return string(lines) == strings.Repeat("started\n", starts)
		})
		awaitText(t, apps, `"tasksRunning":1`)
		require.NoError(t, stop())
	}
}
