package main

import (
	"context"
	"errors"
	"flag"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/testutil/memcluster"
)

func capacityBenchmark() benchmark {
	return benchmark{
		name:  "jobs/memory",
		what:  "the memory of a restart and of ended jobs, and the rate of calls that never stop, on one embedded node in a small cgroup",
		goals: []goal{{key: "takeover_ratio", most: true, limit: 1.2}, {key: "ended_job_bytes", most: true, limit: 2000}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o capacityParts
			fs.StringVar(&o.only, "only", "", "run one part: takeover, ended or steady")
			fs.IntVar(&o.workflows, "workflows", 2000, "workflows that wait with five results of 50 kB")
			fs.IntVar(&o.ended, "ended", 10_000, "calls with 20 kB of input")
			fs.IntVar(&o.minutes, "minutes", 4, "minutes of small calls, of which the last counts")
			fs.IntVar(&o.cgroup, "cgroup", 256, "MiB of the node's cgroup, which needs root; 0 for none")
			return o.run
		},
	}
}

type capacityParts struct {
	only                              string
	workflows, ended, minutes, cgroup int
}

func (o *capacityParts) run(ctx context.Context, r *report) error {
	err := errors.Join(atLeast("workflows", o.workflows, 1), within("ended", o.ended, 1, launcher.DefaultKeepCount/3),
		within("minutes", o.minutes, 1, 20), atLeast("cgroup", o.cgroup, 0))
	if err != nil {
		return err
	}
	return runOnNodes(ctx, r, memcluster.Config{Nodes: 1, MiB: o.cgroup}, o.only,
		[]nodesPart{{"takeover", o.measureTakeover}, {"ended", o.measureEnded}, {"steady", o.measureSteady}})
}

func (o *capacityParts) measureTakeover(c *memcluster.Cluster, node int, r *report) error {
	shape := memcluster.Shape{Depth: 1, FanOut: 5, Result: 50_000, Waits: true, Concurrency: 20}
	if err := c.Do(node, memcluster.Order{Do: memcluster.Submit, Shape: shape, N: o.workflows, Callers: 20}); err != nil {
		return err
	}
	if err := c.AwaitIdle(node); err != nil {
		return err
	}
	before := c.Memory()
	c.Stop(node)
	c.ResetPeak()
	err := errors.Join(c.Start(node), c.AwaitIdle(node))
	peak, _ := c.Totals()
	r.say("the node had %d MiB before its restart, and at most %d until it served again", before>>20, peak>>20)
	r.set("takeover_ratio", float64(peak)/float64(before))
	return err
}

// measureEnded uses ascending IDs. Its first round fills the caches.
func (o *capacityParts) measureEnded(c *memcluster.Cluster, node int, r *report) (err error) {
	calls := memcluster.Order{Do: memcluster.Submit, Shape: memcluster.Shape{Input: 20_000, Result: 10, Concurrency: 100}, Callers: 100, Read: true}
	var heaps [2]memcluster.Reply
	for i, n := range []int{o.ended/4 + 1, o.ended} {
		calls.First, calls.N = calls.N, n
		if err := c.Do(node, calls); err != nil {
			return err
		}
		if heaps[i], err = c.Ask(node, memcluster.Order{Do: memcluster.Heap}); err != nil {
			return err
		}
	}
	r.set("ended_job_bytes", float64(heaps[1].LiveHeap-heaps[0].LiveHeap)/float64(o.ended))
	return nil
}

// measureSteady fails if a call is refused.
func (o *capacityParts) measureSteady(c *memcluster.Cluster, node int, r *report) error {
	calls := memcluster.Order{Do: memcluster.Submit, Shape: memcluster.Shape{Concurrency: 200}, N: 2000, Callers: 200, Read: true}
	var rate float64
	for minute := range o.minutes {
		began, first := time.Now(), calls.First
		for ; time.Since(began) < time.Minute; calls.First += calls.N {
			if err := c.Do(node, calls); err != nil {
				return err
			}
		}
		rate = float64(calls.First-first) / time.Since(began).Seconds()
		r.say("minute %d: %.0f calls a second, in %d MiB", minute+1, rate, c.Memory()>>20)
	}
	r.set("calls", float64(calls.First))
	r.set("steady_per_s", rate)
	return nil
}
