package sched

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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
	// Margin is how far a task's MaxCompletion is above its run time, at least.
	Margin = 5 * time.Second
	// SlowdownBound is the shortest run time that a slowdown is computed with.
	SlowdownBound = 10 * time.Second
)

// Never is the start of a job that did not start.
const Never time.Duration = -1

// A Setting says how a workload is played.
type Setting struct {
	CPUs    int // of the cluster, on slaves of SlaveCPUs and one with the rest
	Tenants int // launchers, each in its own role
	// NoLimits keeps the jobs' time limits from the cluster. EASY still knows them.
	NoLimits bool
	// NoYield leaves plans no time to yield to small jobs.
	NoYield bool
}

// deal returns each job's tenant. Users go to the tenants in turn, by their rank in total work. A
// job without a user goes to the next tenant.
func deal(jobs []Job, tenants int) []int {
	work := map[int]float64{}
	for _, j := range jobs {
		work[j.User] += j.Run.Seconds() * float64(j.CPUs)
	}
	users := slices.SortedFunc(maps.Keys(work), func(a, b int) int { return cmp.Or(cmp.Compare(work[b], work[a]), cmp.Compare(a, b)) })
	out := make([]int, len(jobs))
	for i, j := range jobs {
		out[i] = i % tenants
		if j.User != 0 {
			out[i] = slices.Index(users, j.User) % tenants
		}
	}
	return out
}

// Play returns when each job's last task started, and how many jobs started later than they were
// promised. It gives up at the limit.
func Play(ctx context.Context, jobs []Job, s Setting, limit time.Duration) (starts []time.Duration, missed int, err error) {
	roles, tenant := make([]string, s.Tenants), deal(jobs, s.Tenants)
	for i := range roles {
		roles[i] = fmt.Sprint("tenant", i+1)
	}
	var machines []sim.Machine
	for left := s.CPUs; left > 0; left -= SlaveCPUs {
		machines = append(machines, sim.Machine{Resources: resource.Must(fmt.Sprint("cpus:", min(left, SlaveCPUs), ";mem:65536"))})
	}
	yield := maxYield
	if s.NoYield {
		yield = time.Nanosecond
	}
	c, err := newCluster(ctx, machines, yield, roles...)
	if err != nil {
		return nil, 0, err
	}
	promised := promises{starts: map[int]time.Duration{}}
	needs, tasks := resource.Must("cpus:1;mem:64"), 0
	for i, j := range jobs {
		if err := c.advance(j.Submit); err != nil {
			return nil, 0, err
		}
		promised.read(c)
		g := launcher.Group{ID: fmt.Sprint("job", i), Tasks: make([]launcher.Task, j.CPUs)}
		for k := range g.Tasks {
			g.Tasks[k].Task = sleeper(fmt.Sprint(g.ID, "-", k), i, j.Run, needs)
			if !s.NoLimits {
				g.Tasks[k].Task.MaxCompletion = j.limit(Margin)
			}
		}
		if err := c.launchers[tenant[i]].SubmitGroup(g); err != nil {
			return nil, 0, fmt.Errorf("submit job %d: %w", i, err)
		}
		tasks += j.CPUs
		promised.waiting = append(promised.waiting, waitingJob{i, g.Tasks[0].Task.ID, c.launchers[tenant[i]]})
	}
	for c.ended < tasks && c.now() < limit {
		if err := c.advance(min(c.now()+time.Minute, limit)); err != nil {
			return nil, 0, err
		}
		promised.read(c)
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
	return starts, promised.missed(starts), nil
}

// Stats describe one schedule. A job that never started counts as starting at the limit.
type Stats struct {
	NeverStarted int
	Makespan     time.Duration // from the first submission to the last end
	Utilization  float64       // of the cluster over the makespan
	Slowdown     float64       // mean bounded slowdown
	LargeWait    time.Duration // mean wait of jobs that need half of the cluster or more
	LongestWait  time.Duration
}

// Measure computes the statistics of a schedule.
func Measure(jobs []Job, cpus int, starts []time.Duration, limit time.Duration) (s Stats) {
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
		s.LongestWait = max(s.LongestWait, wait)
		if 2*j.CPUs >= cpus {
			s.LargeWait += wait
			large++
		}
	}
	s.LargeWait /= time.Duration(max(large, 1))
	s.Utilization = work / (float64(cpus) * max(s.Makespan, time.Millisecond).Seconds())
	return s
}

// A Comparison is one workload played by the cluster and by EASY.
type Comparison struct {
	Meros, EASY    Stats
	PromisesMissed int
}

// Compare plays the jobs both ways. The cluster gets twice the time that EASY needs, and at least
// a minute.
func Compare(ctx context.Context, jobs []Job, s Setting) (Comparison, error) {
	if i := slices.IndexFunc(jobs, func(j Job) bool { return j.CPUs > s.CPUs }); i >= 0 {
		return Comparison{}, fmt.Errorf("job %d of the window has %d processors (allowed: at most %d)", i+1, jobs[i].CPUs, s.CPUs)
	}
	easy := Measure(jobs, s.CPUs, EASY(jobs, s.CPUs, Margin), 0)
	limit := max(2*easy.Makespan, time.Minute)
	starts, missed, err := Play(ctx, jobs, s, limit)
	if err != nil {
		return Comparison{}, err
	}
	return Comparison{Meros: Measure(jobs, s.CPUs, starts, limit), EASY: easy, PromisesMissed: missed}, nil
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

// LongestWait is the longest wait divided by that under EASY, both as in LargeWait.
func (c Comparison) LongestWait() float64 {
	return float64(max(c.Meros.LongestWait, SlowdownBound)) / float64(max(c.EASY.LongestWait, SlowdownBound))
}
