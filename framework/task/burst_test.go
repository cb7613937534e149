package task_test

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A disconnectCounter reads a cluster's log.
type disconnectCounter struct{ atomic.Int64 }

func (c *disconnectCounter) Write(line []byte) (int, error) {
	if text := string(line); strings.Contains(text, "slave disconnected") || strings.Contains(text, "framework disconnected") {
		c.Add(1)
	}
	return len(line), nil
}

// Calls with the largest input and result become due together. A stand-by instance waits for them.
func TestBurst_LargestCalls(t *testing.T) {
	testenv.Integration(t)
	t.Run("NoConnectionBreaks", func(t *testing.T) {
		var disconnects disconnectCounter
		c := clustertest.Start(t, clustertest.Config{Logger: slog.New(slog.NewTextHandler(&disconnects, nil))})
		runBurst(t, c, 320, func() {})
		require.Zero(t, disconnects.Load())
	})
	t.Run("Failover", func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3})
		runBurst(t, c, 120, func() { c.Restart(c.Leader()) })
	})
}

func runBurst(t *testing.T, c *clustertest.Cluster, calls int, afterFirstResult func()) {
	ctx, cancel := context.WithCancel(deadline(t))
	var waiters sync.WaitGroup
	defer waiters.Wait()
	defer cancel()
	leading, _ := startLauncher(t, c)
	f, g := obey.With(task.Options{Warm: true, Concurrency: 200}), newGate(t)
	require.NoError(t, f.Submit(ctx, leading, "gate", g.order("hold")))
	_, release := g.arrival()
	standby, _ := startLauncher(t, c)
	in := order{Do: "grow", Text: strings.Repeat("x", task.MaxInput-100), Size: task.MaxResult - 100}
	ended := make(chan struct{}, calls)
	for i := range calls {
		id := strconv.Itoa(i)
		require.NoError(t, f.After("gate").Submit(ctx, leading, id, in))
		waiters.Go(func() {
			out, err := f.Wait(ctx, standby, id)
			if assert.NoError(t, err) {
				assert.Equal(t, in.Size, len(out.Text))
			}
			ended <- struct{}{}
		})
	}
	release()
	<-ended
	afterFirstResult()
	waiters.Wait()
}
