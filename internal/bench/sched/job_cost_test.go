//go:build unix

package sched

import (
	"context"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	costSlaves    = 4
	slotsPerSlave = 8
	queuedJobs    = 3000
	jobsPerCall   = 1000
	warmUpJobs    = 100
	measuredJobs  = 600
)

// A jobMix says how the jobs of a backlog differ. Each needs one cpu.
type jobMix struct {
	roles, sizes int
	// leftover is the part of a cpu that stays free on each full slave. With it, the sum of what is free
	// does not tell the planner that nothing fits.
	leftover float64
}

func (mix jobMix) String() string {
	return fmt.Sprintf("roles=%d,sizes=%d,leftover=%v", mix.roles, mix.sizes, mix.leftover)
}

// BenchmarkJobCost compares the processor time for a job in a mixed backlog with that in a uniform one.
// The master, the slaves and the durable launcher are real, and tasks are not. The target is a ratio of 3.
// For the master's loop alone, read a -cpuprofile with pprof -tags -focus mastercore.
// With 780 roles the ratio is 2.0 to 2.6, and up to 8 for that loop. With 2,000 sizes it is 1.3 to 1.5.
func BenchmarkJobCost(b *testing.B) {
	for _, mix := range []jobMix{
		{roles: 780, sizes: 1},
		{roles: 780, sizes: 1, leftover: 0.5},
		{roles: 1, sizes: 2000},
		{roles: 1, sizes: 2000, leftover: 0.5},
	} {
		b.Run(mix.String(), func(b *testing.B) {
			var uniform, mixed time.Duration
			for b.Loop() {
				uniform += jobCost(b, jobMix{roles: 1, sizes: 1, leftover: mix.leftover})
				mixed += jobCost(b, mix)
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(uniform.Microseconds())/float64(b.N), "uniform-µs/job")
			b.ReportMetric(float64(mixed.Microseconds())/float64(b.N), "mixed-µs/job")
			b.ReportMetric(float64(mixed)/float64(uniform), "ratio")
		})
	}
}

// jobCost returns the processor time that all nodes of a full cluster spend on a job that ends alone.
func jobCost(b *testing.B, mix jobMix) time.Duration {
	pprof.SetGoroutineLabels(pprof.WithLabels(b.Context(), pprof.Labels("mix", mix.String())))
	c := startFullCluster(b, mix)
	defer c.stop()

	c.replaceJobs(warmUpJobs)
	runtime.GC()

	before := processorTime(b)
	c.replaceJobs(measuredJobs)
	return (processorTime(b) - before) / measuredJobs
}

// A fullCluster has a job in every slot, and a backlog.
type fullCluster struct {
	*clustertest.Cluster
	b            *testing.B
	started      chan runningJob
	running      []runningJob // the oldest first
	stopLauncher func()
}

type runningJob struct {
	runner    *isolationtest.Runner
	container string
}

func startFullCluster(b *testing.B, mix jobMix) *fullCluster {
	c := &fullCluster{b: b, started: make(chan runningJob, queuedJobs)}
	c.Cluster = clustertest.Start(b, clustertest.Config{
		Slaves:    costSlaves,
		Resources: resource.Must(fmt.Sprintf("cpus:%v;mem:65536", slotsPerSlave+mix.leftover)),
		Configure: func(_ int, cfg *meros.Config) {
			cfg.Slave.Runner = c.newRunner()
			cfg.Slave.Isolators = nil
			cfg.Slave.Sessions = false
			cfg.Slave.SkipTrialLaunch = true
		},
	})

	l := c.startLauncher()
	for jobs := range slices.Chunk(mix.jobs(), jobsPerCall) {
		require.NoError(b, l.Enqueue(b.Context(), jobs...))
	}
	for range costSlaves * slotsPerSlave {
		c.awaitStart()
	}
	return c
}

func (c *fullCluster) newRunner() *isolationtest.Runner {
	r := &isolationtest.Runner{}
	r.OnStart = func(spec *isolation.Spec) isolationtest.Script {
		c.started <- runningJob{r, spec.Container}
		return isolationtest.Script{}
	}
	return r
}

func (c *fullCluster) startLauncher() *launcher.Launcher {
	l, err := launcher.New(launcher.Config{Core: core.Config{JoinRoles: true}, Store: store.InCluster()})
	require.NoError(c.b, err)

	cfg := c.Framework("jobs")
	cfg.StandBy = true
	ctx, cancel := context.WithCancel(c.b.Context())
	var session sync.WaitGroup
	session.Go(func() {
		if err := l.Run(ctx, cfg); ctx.Err() == nil {
			c.b.Errorf("the launcher ended: %v", err)
		}
	})
	c.stopLauncher = func() {
		cancel()
		session.Wait()
	}
	return l
}

func (mix jobMix) jobs() []launcher.Task {
	const stride = 7919 // a prime, so that sizes come in no order
	jobs := make([]launcher.Task, queuedJobs)
	for i := range jobs {
		needs := resource.Must(fmt.Sprint("cpus:1;mem:", 64+i*stride%mix.sizes))
		jobs[i].Task = offer.Task{ID: offer.TaskID(fmt.Sprint("job", i)), Resources: needs, Command: &offer.Command{Value: "true"}}
		jobs[i].Role = fmt.Sprint("tenant", i%mix.roles)
	}
	return jobs
}

// replaceJobs ends so many jobs, each once the successor of the last has started.
func (c *fullCluster) replaceJobs(n int) {
	for range n {
		oldest := c.running[0]
		c.running = c.running[1:]
		require.True(c.b, oldest.runner.Exit(oldest.container, offer.Exit{}))
		c.awaitStart()
	}
}

func (c *fullCluster) awaitStart() {
	select {
	case job := <-c.started:
		c.running = append(c.running, job)
	case <-time.After(time.Minute):
		require.FailNow(c.b, "a slot has been idle for a minute")
	}
}

// stop keeps the cluster from adding to the time of the next one.
func (c *fullCluster) stop() {
	c.stopLauncher()
	for i := range c.Len() {
		c.Kill(i)
	}
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
