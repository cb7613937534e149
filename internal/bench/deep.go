package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/memcluster"
)

func deepBenchmark() benchmark {
	return benchmark{
		name: "jobs/deep",
		what: "a backlog of gigabytes, sleeping workflows and snapshots, on three embedded nodes in small cgroups",
		goals: []goal{{key: "memory_per_byte", most: true, limit: 0.2}, {key: "takeover_s", most: true, limit: 10}, {key: "drain_ratio", limit: 0.7},
			{key: "sleepers_mib", most: true, limit: 400}, {key: "snapshot_per_byte", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o deepParts
			fs.StringVar(&o.only, "only", "", "run one part: backlog, sleepers or snapshots")
			fs.IntVar(&o.jobs, "jobs", 200_000, "jobs in the backlog")
			fs.IntVar(&o.bytes, "bytes", 10_000, "bytes of input of each")
			fs.IntVar(&o.sleepers, "sleepers", 100_000, "sleeping workflows of 1 kB")
			fs.IntVar(&o.passing, "passing", 100_000, "jobs of 1 kB that run beside 64 MB of delayed ones")
			fs.IntVar(&o.cgroup, "cgroup", 512, "MiB of each node's cgroup, which needs root; 0 for none")
			return o.run
		},
	}
}

type deepParts struct {
	only                                   string
	jobs, bytes, sleepers, passing, cgroup int
}

// hotInput is how much input a node of any size may keep in memory.
const hotInput = 64 << 20

func (o *deepParts) run(ctx context.Context, r *report) error {
	err := errors.Join(atLeast("jobs", o.jobs, 10), within("bytes", o.bytes, 1, 200_000), atLeast("sleepers", o.sleepers, 1),
		atLeast("passing", o.passing, 1), atLeast("cgroup", o.cgroup, 0))
	if err != nil {
		return err
	}
	return runOnNodes(ctx, r, memcluster.Config{Nodes: deepNodes, MiB: o.cgroup}, o.only,
		[]nodesPart{{"backlog", o.measureBacklog}, {"sleepers", o.measureSleepers}, {"snapshots", o.measureSnapshots}})
}

// A nodesPart is a part of a benchmark that gets a cluster of its own.
type nodesPart struct {
	name    string
	measure func(c *memcluster.Cluster, leader int, r *report) error
}

// runOnNodes runs all parts, or only one.
func runOnNodes(ctx context.Context, r *report, cfg memcluster.Config, only string, parts []nodesPart) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 30*time.Minute, errors.New("no result in 30 minutes"))
	defer cancel()
	cfg.Verbose = r.verbose
	var skipped []string
	for _, part := range parts {
		if only != "" && only != part.name {
			skipped = append(skipped, part.name)
			continue
		}
		if cfg.Dir, err = meros.TempDir("nodes"); err != nil {
			return err
		}
		err = memcluster.With(ctx, cfg, func(c *memcluster.Cluster) error {
			leader, err := c.Leader()
			if err != nil {
				return err
			}
			return part.measure(c, leader, r)
		})
		if err := errors.Join(err, os.RemoveAll(cfg.Dir)); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	if len(skipped) == len(parts) {
		return fmt.Errorf("-only is %q (allowed: %s)", only, strings.Join(skipped, ", "))
	}
	return nil
}

const deepNodes = 3

var (
	pauseSteps  = memcluster.Order{Do: memcluster.Pause, Name: memcluster.Step}
	resumeSteps = memcluster.Order{Do: memcluster.Resume, Name: memcluster.Step}
	countJobs   = memcluster.Order{Do: memcluster.Count}
)

// submitSteps has 100 callers submit one job at a time.
func submitSteps(first, n, bytes int) memcluster.Order {
	return memcluster.Order{Do: memcluster.Submit, First: first, N: n, Callers: 100, Shape: memcluster.Shape{Input: bytes, Concurrency: 500}}
}

// drain resumes so many paused jobs, and returns how many ended in a second.
func drain(c *memcluster.Cluster, node, jobs int) (float64, error) {
	began := time.Now()
	err := c.Do(node, resumeSteps)
	if err == nil {
		err = c.AwaitIdle(node)
	}
	return float64(jobs) / time.Since(began).Seconds(), err
}

// measureBacklog fills a paused queue, kills the launcher's node, starts it again, and drains the queue.
func (o *deepParts) measureBacklog(c *memcluster.Cluster, leader int, r *report) error {
	short := max(min(o.jobs/2, hotInput/4/o.bytes, 3000), 1)
	var shortRate float64
	for round := range 2 { // the first starts the workers
		err := c.Do(leader, pauseSteps, submitSteps(o.jobs+round*short, short, o.bytes))
		if err == nil {
			shortRate, err = drain(c, leader, short)
		}
		if err != nil {
			return err
		}
	}
	began, first := time.Now(), min(hotInput/o.bytes, o.jobs/2)
	if err := c.Do(leader, pauseSteps, submitSteps(0, 1, o.bytes), submitSteps(1, first-1, o.bytes)); err != nil {
		return err
	}
	before, _ := c.Totals()
	if err := c.Do(leader, submitSteps(first, o.jobs-first, o.bytes)); err != nil {
		return err
	}
	after, _ := c.Totals()
	r.say("submitted %.0f jobs a second; the largest node had %d MiB at 64 MiB of input, and %d in the end",
		float64(o.jobs)/time.Since(began).Seconds(), before>>20, after>>20)
	r.set("memory_per_byte", float64(after-before)/float64((o.jobs-first)*o.bytes))

	if err := takeOver(c, r); err != nil {
		return err
	}
	leader, err := c.Leader()
	if err != nil {
		return err
	}
	// A small backlog may have run completely during the takeover.
	if err := c.Do(leader, submitSteps(o.jobs+2*short, short, o.bytes)); err != nil {
		return err
	}
	reply, err := c.Ask(leader, countJobs)
	if err != nil {
		return err
	}
	rate, err := drain(c, leader, reply.States[job.Waiting])
	r.say("drained %.0f jobs a second, and %.0f of a short queue", rate, shortRate)
	r.set("drain_ratio", rate/shortRate)
	peak, _ := c.Totals()
	r.set("peak_mib", float64(peak>>20))
	for i := range deepNodes { // none has run out of memory
		err = errors.Join(err, c.Do(i, countJobs))
	}
	return err
}

// takeOver kills the launcher's node, times the first result, and brings the node back.
func takeOver(c *memcluster.Cluster, r *report) error {
	leader, err := c.Leader()
	if err != nil {
		return err
	}
	began := time.Now()
	c.Kill(leader)
	err = c.Do((leader+1)%deepNodes, resumeSteps, memcluster.Order{Do: memcluster.Wait, N: 1})
	r.set("takeover_s", time.Since(began).Seconds())
	if err := errors.Join(err, c.Start(leader)); err != nil {
		return err
	}
	began = time.Now()
	err = errors.Join(c.Do((leader+1)%deepNodes, pauseSteps), c.Do(leader, countJobs))
	r.say("the killed node served again after %v", time.Since(began).Round(time.Second))
	return err
}

func (o *deepParts) measureSleepers(c *memcluster.Cluster, leader int, r *report) error {
	sleepers := submitSteps(0, o.sleepers, 1000)
	sleepers.Shape.Sleep = 24 * time.Hour
	err := c.Do(leader, sleepers)
	if err == nil {
		err = c.AwaitIdle(leader)
	}
	peak, _ := c.Totals()
	r.set("sleepers_mib", float64(peak>>20))
	return err
}

func (o *deepParts) measureSnapshots(c *memcluster.Cluster, leader int, r *report) error {
	const delayed, bytes = 6400, 1000
	later := submitSteps(o.passing, delayed, 10_000)
	later.Delayed = true
	if err := c.Do(leader, later); err != nil {
		return err
	}
	_, before := c.Totals()
	err := c.Do(leader, submitSteps(0, o.passing, bytes))
	if err == nil {
		err = c.AwaitIdle(leader)
	}
	_, after := c.Totals()
	r.set("snapshot_per_byte", float64(after-before)/float64(o.passing*bytes))
	return err
}
