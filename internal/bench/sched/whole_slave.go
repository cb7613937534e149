package sched

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer/resource"
)

// WholeSlaveWait measures fragmentation. One-cpu jobs of the batch queue keep a fraction of 16 slaves busy,
// and every two minutes a job asks for a whole slave. It returns the mean wait of those jobs.
func WholeSlaveWait(ctx context.Context, seed uint64, load float64) (time.Duration, error) {
	const (
		slaves    = 16
		wholeJobs = 13
		meanRun   = 10 * time.Minute
		length    = meanRun + wholeJobs*2*time.Minute
	)

	random := rand.New(rand.NewPCG(seed, 0))
	gap := time.Duration(float64(meanRun) / (load * slaves * SlaveCPUs))
	var jobs []Job
	for at, nextWhole := time.Duration(0), meanRun; at < length; at += gap {
		jobs = append(jobs, Job{Submit: at, Run: meanRun/2 + time.Duration(random.Int64N(int64(meanRun))), CPUs: 1})
		if at >= nextWhole {
			jobs = append(jobs, Job{Submit: at, Run: time.Minute, CPUs: SlaveCPUs})
			nextWhole += 2 * time.Minute
		}
	}

	c, err := playBatchQueue(ctx, slaves, jobs)
	if err != nil {
		return 0, err
	}

	var waited time.Duration
	for _, p := range c.processes() {
		if j := jobs[jobOf(p.Task)]; j.CPUs == SlaveCPUs {
			waited += p.Began.Sub(c.began) - j.Submit
		}
	}
	return waited / wholeJobs, nil
}

// playBatchQueue runs each job to its end, as one task of a launcher with the batch queue's name.
func playBatchQueue(ctx context.Context, slaves int, jobs []Job) (*cluster, error) {
	machine := sim.Machine{Resources: resource.Must(fmt.Sprint("cpus:", SlaveCPUs, ";mem:65536"))}
	c, err := newCluster(ctx, slices.Repeat([]sim.Machine{machine}, slaves), maxYield, frameworknames.Batch)
	if err != nil {
		return nil, err
	}

	for i, j := range jobs {
		if err := c.advance(j.Submit); err != nil {
			return nil, err
		}
		task := sleeper(fmt.Sprint("job", i), i, j.Run, resource.Must(fmt.Sprint("cpus:", j.CPUs, ";mem:64")))
		task.MaxCompletion = j.Run + Margin
		if err := c.launchers[0].Submit(launcher.Task{Task: task}); err != nil {
			return nil, fmt.Errorf("submit job %d: %w", i, err)
		}
	}

	if err := c.finish(len(jobs), c.now()+time.Hour); err != nil {
		return nil, err
	}
	if c.ended < len(jobs) {
		return nil, fmt.Errorf("%d of %d jobs have not ended an hour after the last submission", len(jobs)-c.ended, len(jobs))
	}
	return c, nil
}
