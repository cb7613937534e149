package sched

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer/resource"
)

// The setting of the comparison with EASY.
const (
	Slaves      = 32
	SlaveCPUs   = 8
	ClusterCPUs = Slaves * SlaveCPUs
	// Speedup divides all times of a trace.
	Speedup = 10
	// Margin is how far a task's MaxCompletion is above its run time.
	Margin = 5 * time.Second
	// SlowdownBound is the shortest run time that a slowdown is computed with.
	SlowdownBound = 10 * time.Second
	// LargeJob is the number of cpus from which a job counts as large.
	LargeJob = 128
)

// Never is the start of a job that did not start.
const Never time.Duration = -1

// Play deals the jobs in turn to tenants, each a launcher in its own role, and returns when each
// job's last task started. It gives up at the limit.
func Play(ctx context.Context, jobs []Job, tenants int, limit time.Duration) ([]time.Duration, error) {
	roles := make([]string, tenants)
	for i := range roles {
		roles[i] = fmt.Sprint("tenant", i+1)
	}
	slave := sim.Machine{Resources: resource.Must(fmt.Sprint("cpus:", SlaveCPUs, ";mem:65536"))}
	c, err := newCluster(ctx, slices.Repeat([]sim.Machine{slave}, Slaves), roles...)
	if err != nil {
		return nil, err
	}
	needs, tasks := resource.Must("cpus:1;mem:64"), 0
	for i, j := range jobs {
		if err := c.advance(j.Submit); err != nil {
			return nil, err
		}
		g := launcher.Group{ID: fmt.Sprint("job", i), Tasks: make([]launcher.Task, j.CPUs)}
		for k := range g.Tasks {
			g.Tasks[k].Task = sleeper(fmt.Sprint(g.ID, "-", k), i, j.Run, needs)
			g.Tasks[k].Task.MaxCompletion = j.Run + Margin
		}
		if err := c.launchers[i%tenants].SubmitGroup(g); err != nil {
			return nil, fmt.Errorf("submit job %d: %w", i, err)
		}
		tasks += j.CPUs
	}
	if err := c.finish(tasks, limit); err != nil {
		return nil, err
	}

	starts, started := make([]time.Duration, len(jobs)), make([]int, len(jobs))
	for _, p := range c.processes() {
		if i := jobOf(p.Task); p.Ended.IsZero() || p.Exit.Success() { // not an attempt that was killed
			starts[i] = max(starts[i], p.Began.Sub(c.began))
			started[i]++
		}
	}
	for i, j := range jobs {
		if started[i] < j.CPUs {
			starts[i] = Never
		}
	}
	return starts, nil
}

// Stats describe one schedule. A job that never started counts as starting at the limit.
type Stats struct {
	NeverStarted int
	Makespan     time.Duration // from the first submission to the last end
	Utilization  float64       // of the cluster over the makespan
	Slowdown     float64       // mean bounded slowdown
	LargeWait    time.Duration // mean wait of large jobs
}

// Measure computes the statistics of a schedule.
func Measure(jobs []Job, starts []time.Duration, limit time.Duration) (s Stats) {
	work, large := 0.0, 0
	for i, j := range jobs {
		start := starts[i]
		if start == Never {
			s.NeverStarted++
			start = limit
		} else {
			work += j.Run.Seconds() * float64(j.CPUs)
		}
		wait := start - j.Submit
		s.Makespan = max(s.Makespan, start+j.Run)
		s.Slowdown += max(1, float64(wait+j.Run)/float64(max(j.Run, SlowdownBound))) / float64(len(jobs))
		if j.CPUs >= LargeJob {
			s.LargeWait += wait
			large++
		}
	}
	s.LargeWait /= time.Duration(max(large, 1))
	s.Utilization = work / (ClusterCPUs * max(s.Makespan, time.Millisecond).Seconds())
	return s
}

// A Comparison is one workload played by the cluster and by EASY.
type Comparison struct{ Meros, EASY Stats }

// Compare plays the jobs both ways. The cluster gets twice the time that EASY needs, and at least
// a minute.
func Compare(ctx context.Context, jobs []Job, tenants int) (Comparison, error) {
	easy := Measure(jobs, EASY(jobs, ClusterCPUs, Margin), 0)
	limit := max(2*easy.Makespan, time.Minute)
	starts, err := Play(ctx, jobs, tenants, limit)
	if err != nil {
		return Comparison{}, err
	}
	return Comparison{Meros: Measure(jobs, starts, limit), EASY: easy}, nil
}

// Utilization is the cluster's utilization divided by EASY's; 1 for jobs that take no time.
func (c Comparison) Utilization() float64 {
	if c.EASY.Utilization == 0 {
		return 1
	}
	return c.Meros.Utilization / c.EASY.Utilization
}

// Slowdown is the cluster's mean bounded slowdown divided by EASY's.
func (c Comparison) Slowdown() float64 { return c.Meros.Slowdown / c.EASY.Slowdown }

// LargeWait is the mean wait of large jobs divided by that under EASY. Both count as at least
// SlowdownBound, because EASY's may be zero.
func (c Comparison) LargeWait() float64 {
	return float64(max(c.Meros.LargeWait, SlowdownBound)) / float64(max(c.EASY.LargeWait, SlowdownBound))
}
