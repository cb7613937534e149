// Package efficiency measures how long a slot stays idle between two jobs of an array.
//
// Three masters, their slaves and a launcher beside the leader run in virtual time. Only flushes,
// round trips and the jobs themselves take time, so the figures do not depend on the machine. They vary
// slightly with the order in which goroutines run. Processes are simulated, and start at once.
//
// The flushes are slowed for the whole process, so nothing else may run beside a measurement.
package efficiency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// MaxIdleCommits is the budget for IdleCommits. On a busy log the least possible is 1.5: on average half
// of the commit in flight, and then one that stores both the result and the next attempt.
const MaxIdleCommits = 1.7

const (
	slots      = 32
	submitters = 4
	flush      = 3 * time.Millisecond
	roundTrip  = time.Millisecond
)

// A Load is an array, and what else the launcher has to do.
type Load struct {
	Jobs       int  // how many are measured, after those that first fill the slots
	Submitters bool // other clients submit held jobs all the time
	Capped     bool // Array.Parallel sets the number of slots, and the slaves have room for more
}

// Share returns the part of the slots' time that jobs of a mean length get.
func Share(t *testing.T, load Load, length time.Duration) float64 {
	idle := idleTime(t, load, length, delays{logFlush: flush, slaveFlush: flush, roundTrip: roundTrip})
	return length.Seconds() / (length + idle).Seconds()
}

// IdleCommits returns for how many commits of the masters' log a slot idles between jobs, on average.
// To count those alone, it makes the network and the slaves' disks take no time.
func IdleCommits(t *testing.T, load Load) float64 {
	const commit = 10 * time.Millisecond
	idle := idleTime(t, load, 4*commit, delays{logFlush: commit})
	return idle.Seconds() / commit.Seconds()
}

// idleTime returns the mean time from the end of a job to the start of the next one in its slot.
func idleTime(t *testing.T, load Load, length time.Duration, d delays) time.Duration {
	array := newJob("array")
	array.Array = &launcher.Array{First: 1, Last: slots + load.Jobs}
	cpus := slots
	if load.Capped {
		array.Array.Parallel = slots
		cpus = 2 * slots
	}

	jobs := &timeline{length: length, random: rand.New(rand.NewPCG(1, 0))}
	synctest.Test(t, func(t *testing.T) {
		withCluster(t, d, cpus, jobs.newRunner, func(queue *launcher.Launcher) {
			var others sync.WaitGroup
			defer others.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Duration(load.Jobs)*length)
			defer cancel()
			if load.Submitters {
				for client := range submitters {
					others.Go(func() { submitHeldJobs(ctx, t, queue, client) })
				}
			}

			_, err := queue.Do(ctx, array)
			assert.NoError(t, err)
		})
	})
	require.Equal(t, slots+load.Jobs, len(jobs.starts), "starts")

	// The sum is the same whichever of the free slots each job took.
	var idle time.Duration
	for i, start := range jobs.starts[slots:] {
		require.False(t, start.Before(jobs.ends[i]), "more than %d jobs ran at once", slots)
		idle += start.Sub(jobs.ends[i])
	}
	return idle / time.Duration(load.Jobs)
}

func newJob(id string) launcher.Task {
	return launcher.Task{Task: offer.Task{
		ID:        offer.TaskID(id),
		Resources: resource.Must("cpus:1;mem:32"),
		Command:   &offer.Command{Value: "work"},
	}}
}

// submitHeldJobs keeps the log busy until ctx ends, and takes no slot.
func submitHeldJobs(ctx context.Context, t *testing.T, queue *launcher.Launcher, client int) {
	pause := time.Duration(client+1) * flush / (submitters + 1) // keeps the clients out of step
	for n := 0; ; n++ {
		job := newJob(fmt.Sprintf("held-%d-%d", client, n))
		job.Held = true
		err := queue.Enqueue(ctx, job)
		if ctx.Err() != nil || !assert.NoError(t, err) {
			return
		}
		time.Sleep(pause)
	}
}

// A timeline runs the jobs of all slaves, and records their starts and ends in order.
type timeline struct {
	length time.Duration

	mu           sync.Mutex
	random       *rand.Rand
	starts, ends []time.Time
}

func (l *timeline) newRunner() isolation.Runner {
	runner := &isolationtest.Runner{}
	runner.OnStart = func(spec *isolation.Spec) isolationtest.Script {
		time.AfterFunc(l.recordStart(), func() {
			l.recordEnd()
			runner.Exit(spec.Container, offer.Exit{})
		})
		return isolationtest.Script{}
	}
	return runner
}

// recordStart returns how long the job runs: from half to one and a half times the mean. Equal jobs
// would end in step with each other and with the commits.
func (l *timeline) recordStart() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.starts = append(l.starts, time.Now())
	return l.length/2 + time.Duration(l.random.Int64N(int64(l.length)))
}

func (l *timeline) recordEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ends = append(l.ends, time.Now())
}
