package task_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

// Warm calls go on while each node, with its master and slave, is restarted. Every call gets its
// own result.
func TestWorkerUnderLoadSurvivesRestarts(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3})
	l, _ := startLauncher(t, c)
	ctx, f := deadline(t), obey.With(task.Options{Warm: true, Resources: resource.Must("cpus:0.25;mem:32")})
	var ended atomic.Int64
	var stop atomic.Bool
	var callers sync.WaitGroup
	ctx, fail := context.WithCancelCause(ctx)
	for caller := range 64 {
		callers.Go(func() {
			for i := 0; !stop.Load(); i++ {
				id := fmt.Sprint(caller, "-", i)
				out, err := f.Call(ctx, l, id, order{Text: id})
				if err == nil && out.Text != id {
					err = fmt.Errorf("call %s returned %q", id, out.Text)
				}
				if err != nil {
					fail(err)
					return
				}
				ended.Add(1)
			}
		})
	}
	defer callers.Wait()
	defer fail(nil)
	progress := func() {
		want := ended.Load() + 200
		testenv.Eventually(t, "more results", func() bool { return ended.Load() >= want || ctx.Err() != nil })
		require.NoError(t, context.Cause(ctx))
	}
	for i := range c.Len() {
		progress()
		c.Restart(i)
	}
	progress()
	stop.Store(true)
	callers.Wait()
	require.NoError(t, context.Cause(ctx))
}
