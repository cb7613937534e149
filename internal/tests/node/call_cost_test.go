//go:build !race

package node_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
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
	skipUnderCoverage(t)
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

// The budgets are 5 % above what a call in a batch costs its node, from Function.Task to its stored
// result. Snapshots and growing tables add to some rounds, so the cheapest one counts.
func TestWarmCall_CostInBatches(t *testing.T) {
	testenv.Integration(t)
	skipUnderCoverage(t)
	t.Run("OneSize", func(t *testing.T) { newBursts(t, 1).checkBudget(108, 27_000) })
	t.Run("ThreeSizes", func(t *testing.T) { newBursts(t, 3).checkBudget(141, 30_000) })
}

// In a processor profile, the samples below the session's handlers are the launcher's goroutine.
func BenchmarkWarmCall_Burst(b *testing.B) {
	bursts := newBursts(b, 1)
	for b.Loop() {
		require.Less(b, bursts.submitted, launcher.DefaultKeepCount, "records would expire; use -benchtime 20x")
		bursts.run()
	}
	b.ReportMetric(float64(b.Elapsed())/float64(bursts.submitted), "ns/call")
}

const burstCalls = 4 * launcher.MaxRequestTasks

// bursts makes warm calls of one function on a node of its own. The calls take the sizes in turn.
type bursts struct {
	t         testing.TB
	jobs      *launcher.Launcher
	sizes     []func(id, input string) (launcher.Task, error)
	submitted int
}

func newBursts(t testing.TB, sizes int) *bursts {
	n := newNode(t, meros.Config{Dir: testenv.WorkDir(t), Slave: slave.Config{Resources: resource.Must("cpus:2;mem:2048"), Leave: true}})
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, n.Register("words", jobs.Serve))
	run(t, n)

	b := &bursts{t: t, jobs: jobs}
	for i := range sizes {
		options := task.Options{Warm: true, Concurrency: 1000}
		if i > 0 {
			options.Resources = resource.Must("cpus:1;mem:" + strconv.Itoa(300*i))
		}
		b.sizes = append(b.sizes, countWords.With(options).Task)
	}
	return b
}

// run submits burstCalls calls, and waits until all have succeeded.
func (b *bursts) run() {
	t := b.t
	for range burstCalls / launcher.MaxRequestTasks {
		tasks := make([]launcher.Task, launcher.MaxRequestTasks)
		for i := range tasks {
			b.submitted++
			var err error
			tasks[i], err = b.sizes[i%len(b.sizes)](strconv.Itoa(b.submitted), "x")
			require.NoError(t, err)
		}
		require.NoError(t, b.jobs.Enqueue(bounded(t), tasks...))
	}

	_, err := countWords.Wait(bounded(t), b.jobs, strconv.Itoa(b.submitted))
	require.NoError(t, err)
	testenv.Eventually(t, "all calls have succeeded", func() bool {
		counts, err := b.jobs.Count(bounded(t), job.Filter{})
		return err == nil && len(counts) == 1 && counts[0].States[job.Succeeded] == b.submitted
	})
}

func (b *bursts) checkBudget(maxAllocations, maxBytes uint64) {
	for range 6 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		b.run()
		runtime.ReadMemStats(&after)

		allocations := (after.Mallocs - before.Mallocs) / burstCalls
		bytes := (after.TotalAlloc - before.TotalAlloc) / burstCalls
		b.t.Logf("%d allocations of %d bytes", allocations, bytes)
		if allocations <= maxAllocations && bytes <= maxBytes {
			return
		}
	}
	b.t.Errorf("each round costs more than %d allocations or %d bytes for a call", maxAllocations, maxBytes)
}

func skipUnderCoverage(t *testing.T) {
	if testing.CoverMode() != "" {
		t.Skip("coverage counters change what is inlined, and so what is allocated")
	}
}
