//go:build !race

package node_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// The test counts the allocations of the whole process, so it is not parallel. Timers, batched
// writes to raft.db and a slow machine add to the counts of some calls, so it looks for a run of
// undisturbed ones. The race detector would defeat the pools of buffers.
func TestWarmCall_Cost(t *testing.T) {
	testenv.Integration(t)
	n := newNode(t, meros.Config{Dir: testenv.WorkDir(t), Slave: slave.Config{Resources: resource.Must("cpus:1;mem:1024"), Leave: true}})
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, n.Register("words", jobs.Serve))
	run(t, n)
	warm := countWords.With(task.Options{Warm: true, Concurrency: 10})

	type cost struct{ slaveFlushes, allocations, bytes uint64 }
	measure := func(input string) cost {
		var before, after runtime.MemStats
		flushes := n.Slave().Stats().Flushes
		runtime.ReadMemStats(&before)
		_, err := warm.Call(bounded(t), jobs, "", input)
		runtime.ReadMemStats(&after)
		require.NoError(t, err)
		return cost{n.Slave().Stats().Flushes - flushes, after.Mallocs - before.Mallocs, after.TotalAlloc - before.TotalAlloc}
	}
	for size, most := range map[int]cost{1: {2, 750, 90_000}, 100_000: {2, 900, 1_000_000}} {
		input := strings.Repeat("x", size)
		for calls, streak := 0, 0; streak < 5; calls++ {
			got := measure(input)
			streak++
			if got.slaveFlushes > most.slaveFlushes || got.allocations > most.allocations || got.bytes > most.bytes {
				require.Less(t, calls, 1000, "a call of %d bytes costs %+v (allowed: %+v)", size, got, most)
				streak = 0
			}
		}
	}
}
